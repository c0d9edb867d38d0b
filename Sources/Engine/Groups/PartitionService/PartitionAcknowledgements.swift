internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// Answers the producers that want less, or more, than a synced majority.
struct PartitionAcknowledgements {
    /// A request that waits until `count` voters have synced the log up to `index`.
    private struct ReplicationWait {
        let waiter: Waiter
        let count: Int
        let index: LogIndex
        let term: Term
        let deadline: Tick
    }

    /// Oldest first.
    private var waits: [ReplicationWait] = []

    /// The outcomes of uncommitted commands; nil unless a producer has asked for `Durability.replicated`.
    private var forecast: PartitionForecast?

    var hasReplicationWaits: Bool { !waits.isEmpty }

    mutating func add(_ waiter: Waiter, count: Int, in replica: Replica, deadline: Tick) {
        let (index, term) = (replica.raft.lastIndex, replica.raft.term)
        waits.append(
            ReplicationWait(
                waiter: waiter,
                count: count,
                index: index,
                term: term,
                deadline: deadline
            )
        )
    }

    mutating func discardForecast() { forecast = nil }

    mutating func failAll(with refusal: Refusal, _ context: ReplicationContext) {
        for wait in waits { context.refuse(wait.waiter, refusal) }
        waits = []
    }

    mutating func answer(for partition: Partition, in replica: Replica, _ service: PartitionService)
    {
        if service.engine.proposals.hasUnsyncedWaiters(in: replica) {
            answerUnsynced(for: partition, in: replica, service)
        }
        var answered = 0
        while answered < waits.count, Self.answer(waits[answered], in: replica, service) {
            answered += 1
        }
        if answered > 0 { waits.removeFirst(answered) }
    }

    /// Answers the commands that a majority has in memory, where that is all that was asked for
    /// (docs/design/streams.md).
    ///
    /// When too much is unsynced, or records come faster than they are flushed, the answers wait as well. That
    /// slows the producers, and bounds what a power loss can take.
    private mutating func answerUnsynced(
        for partition: Partition,
        in replica: Replica,
        _ service: PartitionService
    ) {
        let engine = service.engine
        let (end, base) = (replica.raft.replicatedIndex, replica.raft.appliedIndex)
        let unsyncedBytes = max(engine.journal.queuedBytes, replica.raft.uncommittedBytes)
        guard let end, !service.memory.isFilling, unsyncedBytes <= PartitionLimits.unsyncedBytesMax
        else {
            return
        }
        if forecast.map({ $0.term != replica.raft.term || $0.index < base }) ?? true {
            forecast = PartitionForecast(partition, at: base, in: replica.raft.term)
        }
        guard let start = forecast?.index, start < end else { return }
        let entries = replica.raft.entries(from: start.next, through: end)
        forecast?.advance(through: entries) { header, result in
            guard let waiter = engine.proposals.takeUnsyncedWaiter(of: header, in: replica) else {
                return
            }
            service.output.complete(waiter, with: .partition(result))
        }
    }

    /// Returns false if the wait continues.
    private static func answer(
        _ wait: ReplicationWait,
        in replica: Replica,
        _ service: PartitionService
    ) -> Bool {
        let context = service.engine.context
        guard replica.isLeader, replica.raft.term == wait.term else {
            context.refuse(wait.waiter, .notLeader)
            return true
        }
        let synced = replica.raft.configuration.voters.count {
            replica.raft.heldIndex(of: $0) ?? .zero >= wait.index
        }
        if synced >= wait.count {
            service.output.complete(wait.waiter, with: .replicated)
            return true
        }
        let plane = service.plane
        let available = plane.inSync.votersInSync(replica).count { !plane.monitor.isDown($0) }
        guard available < wait.count || context.tick >= wait.deadline else { return false }
        context.refuse(wait.waiter, .timedOut)
        return true
    }
}
