internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Sums what the next snapshots of a shard's replicas will write, with bounded work in each tick.
///
/// A replica's share changes only while it is awake. A rolling pass over the others notices closed ones.
struct UnwrittenBytes {
    private let replicas: ReplicaTable
    private let table: PartitionTable

    /// Each replica's share, by its position; empty before the first update and after `reset`.
    private var shares: [(bytes: Int, journaled: Int)] = []
    private var nextPosition = 0

    private(set) var total = 0

    /// The part of `total` that is new, and so takes space in the journal too.
    private(set) var journaled = 0

    init(_ replicas: ReplicaTable, table: PartitionTable) {
        self.replicas = replicas
        self.table = table
    }

    /// Call it in every tick in which a replica is awake, or else call `reset`.
    mutating func update() {
        let (known, count) = (shares.count, replicas.positionCount)
        shares += repeatElement((bytes: 0, journaled: 0), count: count - known)
        for position in known..<count { update(position) }
        for _ in 0..<min(known, PartitionLimits.replicasSummedPerTick) {
            nextPosition = (nextPosition + 1) % known
            update(nextPosition)
        }
        guard known > PartitionLimits.replicasSummedPerTick else { return }
        for position in replicas.awakePositions { update(position) }
    }

    /// Makes the next update visit every replica.
    mutating func reset() { (shares, total, journaled) = ([], 0, 0) }

    /// An estimate of what the replica's next snapshot writes before it frees anything.
    func nextSaveBytes(of replica: Replica) -> Int {
        guard let machine = table[replica] else { return replica.nextSnapshotBytes }
        let start = max(machine.segments.endOffset ?? .zero, machine.partition.localStartOffset)
        return machine.partition.byteCount(from: start)
    }

    private mutating func update(_ position: Int) {
        let old = shares[position]
        let new = replicas[position: position].map(share) ?? (bytes: 0, journaled: 0)
        shares[position] = new
        total += new.bytes - old.bytes
        journaled += new.journaled - old.journaled
    }

    private func share(of replica: Replica) -> (bytes: Int, journaled: Int) {
        let bytes = nextSaveBytes(of: replica)
        guard table[replica] == nil else { return (bytes, bytes) }
        return (bytes, min(max(0, bytes - replica.snapshots.lastBytes), replica.uncoveredLogBytes))
    }
}
