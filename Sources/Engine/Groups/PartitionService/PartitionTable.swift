internal import MartletModel
internal import MartletStorage

/// Finds the partitions among a shard's replicas.
final class PartitionTable {
    typealias Entry = (machine: PartitionMachine, replica: Replica)

    private let replicas: ReplicaTable
    private var machines = ReplicaStates<PartitionMachine>()

    init(_ replicas: ReplicaTable) { self.replicas = replicas }

    subscript(replica: Replica) -> PartitionMachine? { machines[replica] }

    subscript(group: GroupID) -> Entry? {
        guard let replica = replicas[group], let machine = machines[replica] else { return nil }
        return (machine, replica)
    }

    /// All partitions, in the order of the replica table.
    var all: some Sequence<Entry> {
        replicas.lazy.compactMap { replica in self.machines[replica].map { ($0, replica) } }
    }

    func register(_ machine: PartitionMachine?, for replica: Replica) {
        machines[replica] = machine
    }
}
