internal import MartletModel
internal import MartletRaftCore

/// Applies each leader's `BatchPolicy`, and steps the leaders again whose batches are due.
final class ProposalBatcher {
    /// No batch is due before this time; nil if none waits.
    private(set) var deadline: Instant?

    private let context: ReplicationContext
    private var waiting: [Replica] = []

    init(_ context: ReplicationContext) { self.context = context }

    /// Decides whether the replica's next `Ready` includes its new entries.
    func update(_ replica: Replica) {
        guard replica.isLeader else { return }
        // A leader applies all that is committed, so it lets its disk catch up by committing no more.
        let isUnsynced =
            replica.raft.awaitsSync && replica.raft.durableIndex < replica.raft.commitIndex
        guard !replica.awaitsFollowers, !isUnsynced, !replica.marks.contains(where: \.isHolding)
        else {
            replica.raft.isBatching = true
            return
        }
        let bounds: BatchPolicy.Bounds = replica.traits.isReadOnFollowers ? .keys : .streams
        // A client that does not wait for commits would look like several.
        let mayWait =
            !replica.proposals.hasUnsyncedWaiters
            && replica.raft.uncommittedBytes < bounds.uncommittedBytesMax
        let log = BatchPolicy.Log(
            committed: replica.raft.commitIndex,
            written: replica.raft.writtenIndex,
            last: replica.raft.lastIndex
        )
        let delayMax = mayWait ? context.settings.batchDelayNanoseconds : 0
        let due = replica.batching.deadline(
            for: log,
            at: context.now,
            delayMax: delayMax,
            within: bounds
        )
        replica.raft.isBatching = due != nil
        guard let due else { return }
        deadline = min(deadline ?? due, due)
        if !replica.awaitsBatchDeadline { waiting.append(replica) }
        replica.awaitsBatchDeadline = true
    }

    /// Touches the waiting replicas if the deadline has passed.
    func touchDue() {
        guard let due = deadline, due <= context.now else { return }
        deadline = nil
        for replica in waiting {
            replica.awaitsBatchDeadline = false
            if replica.raft.isBatching { context.replicas.touch(replica) }
        }
        waiting.removeAll(keepingCapacity: true)
    }
}
