internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore

/// Saves the keyspaces with files at a clean stop, so that a start needs none of their values.
///
/// If they are large, it also empties the journal. Whatever it does not finish is recovered from there.
struct ShutdownCheckpoint {
    /// Saving more groups would take longer than reading their entries.
    private static let groupsMax = 128

    private let emptiesJournal: Bool

    /// Five seconds.
    private var ticksLeft = 100

    /// The index that each replica's snapshot must reach; nil before the first tick.
    private var targets: [(replica: Replica, index: LogIndex)]?

    /// Nil if there is nothing to do.
    init?(_ shard: Shard, storage: any ShardStorage) {
        emptiesJournal = shard.keyspaces.needsCheckpoint
        guard !shard.engine.journal.isFull,
            emptiesJournal
                || shard.engine.replicas.contains(where: {
                    $0.hasValueFiles && $0.hasUnsavedEntries
                })
        else { return nil }
        // With a new file, the snapshots can release all others.
        if emptiesJournal { storage.submit([JournalJob.erase(isFirst: true)]) }
    }

    /// Returns false once the checkpoint has ended.
    mutating func tick(_ shard: Shard) -> Bool {
        let waiting = (targets ?? requestSnapshots(shard)).filter {
            !$0.replica.isClosed && $0.replica.snapshots.savedIndex < $0.index
        }
        targets = waiting
        ticksLeft -= 1
        return ticksLeft > 0 && (!waiting.isEmpty || shard.engine.journal.hasPendingMarkers)
    }

    private func requestSnapshots(_ shard: Shard) -> [(replica: Replica, index: LogIndex)] {
        var unsaved = shard.engine.replicas.filter {
            $0.hasUnsavedEntries && !$0.raft.isDamaged && !$0.snapshots.isReceiving
        }
        if !emptiesJournal || unsaved.count > Self.groupsMax {
            unsaved.removeAll { !$0.hasValueFiles }
        }
        return unsaved.prefix(Self.groupsMax).map { replica in
            shard.engine.snapshots.request(replica)
            return (replica, replica.raft.appliedIndex)
        }
    }
}

extension Replica {
    fileprivate var hasValueFiles: Bool { (machine as? KeyspaceMachine)?.files.isEmpty == false }
}
