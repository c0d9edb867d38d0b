internal import MartletModel
internal import MartletReplication
internal import MartletSegments
internal import MartletControlPlane
internal import MartletStreams

/// Sums what the next snapshots of a shard's replicas will write, with bounded work in each tick.
///
/// A replica's share changes only while it is awake. A rolling pass over the others notices closed ones.
struct UnwrittenBytes {
    private let replicas: ReplicaTable
    private let table: PartitionTable

    /// Each replica's share, by its position; empty before the first update and after `reset`.
    private var shares: [(bytes: Int, isPartition: Bool)] = []
    private var nextPosition = 0

    private(set) var total = 0

    /// The partitions' part of `total`.
    private(set) var ofRecords = 0

    init(_ replicas: ReplicaTable, table: PartitionTable) {
        self.replicas = replicas
        self.table = table
    }

    /// Call it in every tick in which a replica is awake, or else call `reset`.
    mutating func update() {
        let (known, count) = (shares.count, replicas.positionCount)
        shares += repeatElement((bytes: 0, isPartition: false), count: count - known)
        for position in known..<count { update(position) }
        for _ in 0..<min(known, PartitionLimits.replicasSummedPerTick) {
            nextPosition = (nextPosition + 1) % known
            update(nextPosition)
        }
        guard known > PartitionLimits.replicasSummedPerTick else { return }
        for position in replicas.awakePositions { update(position) }
    }

    /// Makes the next update visit every replica.
    mutating func reset() { (shares, total, ofRecords) = ([], 0, 0) }

    /// An estimate of what the replica's next snapshot writes before it frees anything.
    func nextSaveBytes(of replica: Replica) -> Int {
        guard let machine = table[replica] else { return replica.snapshots.lastBytes }
        let start = max(machine.segments.endOffset ?? .zero, machine.partition.localStartOffset)
        return machine.partition.byteCount(from: start)
    }

    private mutating func update(_ position: Int) {
        let old = shares[position]
        let new = replicas[position: position].map(share) ?? (bytes: 0, isPartition: false)
        shares[position] = new
        total += new.bytes - old.bytes
        ofRecords += (new.isPartition ? new.bytes : 0) - (old.isPartition ? old.bytes : 0)
    }

    private func share(of replica: Replica) -> (bytes: Int, isPartition: Bool) {
        let bytes = nextSaveBytes(of: replica)
        return table[replica] == nil
            ? (bytes + unflushedValueBytes(of: replica), false) : (bytes, true)
    }

    /// The most that a keyspace's next snapshot adds to its value files.
    private func unflushedValueBytes(of replica: Replica) -> Int {
        guard let keyspace = replica.machine as? any SizedStateMachine,
            keyspace.indexByteCount != nil
        else { return 0 }
        return min(replica.snapshots.bytesSince, keyspace.dataByteCount)
    }
}
