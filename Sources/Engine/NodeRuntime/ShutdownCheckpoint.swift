internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore

/// Empties the journal of a shard with large keyspaces at a clean stop, so that a start reads only indexes.
///
/// It only saves time: whatever it does not finish is recovered from the journal.
struct ShutdownCheckpoint {
    /// Saving more groups would take longer than reading their entries.
    private static let groupsMax = 128

    /// Five seconds.
    private var ticksLeft = 100

    /// The index that each replica's snapshot must reach; nil before the first tick.
    private var targets: [(replica: Replica, index: LogIndex)]?

    /// Starts a new journal file, so that the snapshots release all others; nil if that would not pay.
    init?(_ shard: Shard, storage: any ShardStorage) {
        guard shard.keyspaces.needsCheckpoint, !shard.engine.journal.isFull else { return nil }
        storage.submit([JournalJob.erase(isFirst: true)])
    }

    /// Returns false once the checkpoint has ended.
    mutating func tick(_ shard: Shard) -> Bool {
        let waiting = (targets ?? Self.requestSnapshots(shard)).filter {
            !$0.replica.isClosed && $0.replica.snapshots.savedIndex < $0.index
        }
        targets = waiting
        ticksLeft -= 1
        return ticksLeft > 0 && (!waiting.isEmpty || shard.engine.journal.hasPendingMarkers)
    }

    private static func requestSnapshots(_ shard: Shard) -> [(replica: Replica, index: LogIndex)] {
        var unsaved = shard.engine.replicas.filter {
            $0.hasUnsavedEntries && !$0.raft.isDamaged && !$0.snapshots.isReceiving
        }
        if unsaved.count > groupsMax {
            unsaved.removeAll { shard.keyspace($0.id)?.files.isEmpty ?? true }
        }
        return unsaved.prefix(groupsMax).map { replica in
            shard.engine.snapshots.request(replica)
            return (replica, replica.raft.appliedIndex)
        }
    }
}
