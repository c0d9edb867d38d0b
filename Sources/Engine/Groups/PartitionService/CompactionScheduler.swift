internal import MartletModel
internal import MartletStorage

/// Compacts a shard's partitions one after the other, because a key map takes memory and disk time.
///
/// A partition's log says how far to compact, and each of its snapshots rewrites one part of its segments.
final class CompactionScheduler {
    private let engine: ReplicationEngine
    private let table: PartitionTable
    private var current: GroupID?

    /// Partitions waiting for log compaction, oldest request first.
    private var waiting: [GroupID] = []

    /// After a failure, nothing is compacted before this tick.
    private var retryAt = Tick.zero

    init(_ engine: ReplicationEngine, table: PartitionTable) {
        self.engine = engine
        self.table = table
    }

    /// Queues the partition if it needs compaction and is not queued yet.
    func enqueue(_ machine: PartitionMachine, of replica: Replica) {
        guard machine.needsCompaction, !machine.isQueuedForCompaction else { return }
        machine.isQueuedForCompaction = true
        waiting.append(replica.id)
    }

    /// Requests the next part of the current partition, or of the next one.
    func advance() {
        guard engine.context.tick >= retryAt else { return }
        while let group = current ?? takeNext() {
            current = group
            // The replica may have been dropped or replaced.
            if let (machine, replica) = table[group] {
                machine.isBeingCompacted = machine.needsCompaction
                guard !machine.needsCompaction else {
                    if !replica.snapshots.isSaving { engine.snapshots.request(replica) }
                    return
                }
                machine.isQueuedForCompaction = false
            }
            current = nil
        }
    }

    /// After a failed snapshot, moves the partition to the end of the queue.
    func postpone(_ machine: PartitionMachine, of replica: Replica) {
        guard current == replica.id else { return }
        machine.isBeingCompacted = false
        current = nil
        waiting.append(replica.id)
        retryAt = engine.context.tick + PartitionLimits.ticksUntilCompactionRetry
    }

    /// Ends the delay after a failure.
    func resume() { retryAt = .zero }

    /// Skips partitions with damaged records, and those whose replaced segments still exist: a transfer
    /// may keep them for hours.
    private func takeNext() -> GroupID? {
        waiting.firstIndex { group in
            table[group].map { !$0.machine.isSweepDue && $0.replica.recordCondition == .intact }
                ?? true
        }
        .map { waiting.remove(at: $0) }
    }
}
