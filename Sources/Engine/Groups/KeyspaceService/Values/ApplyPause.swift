internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Holds back a committed command that cannot be applied yet; Raft delivers it again once apply resumes.
struct ApplyPause {
    enum Stage {
        /// A compaction waits for the values that watches need from the history that it discards.
        case awaitingWatches

        /// A write of this size waits for a flush, because too many values are only in memory.
        case awaitingFlush(byteCount: Int)

        /// It is being applied to a copy, so any change to the keyspace would be lost.
        case running

        /// The copy becomes the state when the command is delivered again.
        case finished(OffloadedCommand.Outcome)

        /// A value could not be read.
        case failed(retryAt: Tick)
    }

    private final class Command {
        let index: LogIndex
        let deadline: Tick

        /// Nil once it has timed out.
        var waiter: Waiter?
        var stage = Stage.running
        var unreadable: ValueHandle?

        init(_ committed: CommittedCommand, deadline: Tick) {
            index = committed.index
            waiter = committed.waiter
            self.deadline = deadline
        }
    }

    private unowned let service: KeyspaceService
    private var paused: Command?

    /// Whether too many committed commands waited behind the paused one at the last tick.
    private(set) var isBacklogged = false

    init(_ service: KeyspaceService) { self.service = service }

    var isIdle: Bool { paused == nil && !isBacklogged }

    /// The value that the last attempt could not read.
    var unreadable: ValueHandle? { paused?.unreadable }

    /// Set once the command has been applied to a copy.
    var outcome: OffloadedCommand.Outcome? {
        if let paused, case .finished(let outcome) = paused.stage { outcome } else { nil }
    }

    var freezesKeyspace: Bool {
        switch paused?.stage {
        case .running, .finished: true
        case .awaitingWatches, .awaitingFlush, .failed, nil: false
        }
    }

    /// Only the first delivery of a command carries its waiter.
    func waiter(of committed: CommittedCommand) -> Waiter? {
        guard let paused else { return committed.waiter }
        precondition(paused.index == committed.index, "a paused command was skipped")
        return committed.waiter ?? paused.waiter
    }

    mutating func hold(_ committed: CommittedCommand, at stage: Stage, in replica: Replica) {
        paused = paused ?? Command(committed, deadline: service.engine.context.requestDeadline)
        paused?.stage = stage
        replica.raft.pauseApply(at: committed.index)
    }

    mutating func didApply() { paused = nil }

    /// Leaves the command to other replicas, so its client cannot be told the outcome.
    mutating func abandon() {
        timeOut()
        paused = nil
    }

    func didRun(
        _ index: LogIndex,
        _ result: Result<OffloadedCommand.Outcome, ValueError>,
        in replica: Replica
    ) {
        // A peer's snapshot may have overtaken the command.
        guard let paused, paused.index == index else { return }
        let context = service.engine.context
        switch result {
        case .success(let outcome): paused.stage = .finished(outcome)
        case .failure(.unreadable(let handle)):
            // The first failure may be transient, or repaired at once.
            if paused.unreadable != nil {
                service.engine.transfers.yield(replica, reason: .damaged)
            }
            paused.unreadable = handle
            paused.stage = .failed(retryAt: context.tick + context.settings.storageRetryTicks)
        case .failure(.evicted), .failure(.tooLarge):
            preconditionFailure("a command's source must supply any amount of values")
        }
    }

    /// A snapshot may have repaired the file that the command could not read.
    func didSave() {
        if case .failed = paused?.stage { paused?.stage = .failed(retryAt: .zero) }
    }

    /// Whether there is a paused command that is worth another attempt.
    func mayResume(with values: ReplicaValues) -> Bool {
        switch paused?.stage {
        case .awaitingFlush(let byteCount): !values.delaysWrite(adding: byteCount)
        case .running, nil: false
        case .awaitingWatches, .finished: true
        case .failed(let retryAt): service.engine.context.tick >= retryAt
        }
    }

    mutating func tick(_ replica: Replica) {
        isBacklogged =
            paused != nil && replica.raft.hasBacklog(above: service.settings.values.backlogBytesMax)
        if let paused, service.engine.context.tick >= paused.deadline { timeOut() }
    }

    private func timeOut() {
        if let waiter = paused?.waiter.take() { service.engine.context.refuse(waiter, .timedOut) }
    }
}
