internal import MartletModel

/// Coalesces the requests for a shard's next turn, and keeps a busy shard from starving its sockets.
///
/// An event loop polls its sockets only when it has no tasks left. Turns that follow each other without
/// a break, as they do during a long backlog, therefore yield after a while.
final class TurnScheduler {
    private enum Phase {
        case idle

        /// The runtime is passing inputs to the shard and the fronts, and a turn follows.
        case gathering

        /// The effects of a turn are being executed, and the routers are flushed afterwards.
        case executing
    }

    private static let busyNanosecondsMax: UInt64 = 500_000

    private let scheduler: any ShardScheduler
    private var phase = Phase.idle

    /// The duration of the turns since the shard last ran out of work or yielded.
    private var busyNanoseconds: UInt64 = 0
    private(set) var isTurnScheduled = false

    /// The deadlines of the running timers, latest first.
    private var timers: [Instant] = []

    init(_ scheduler: any ShardScheduler) { self.scheduler = scheduler }

    func requestTurn() {
        if phase != .gathering { schedule(afterIO: false) }
    }

    /// Makes sure that the routers are flushed soon.
    func requestFlush() {
        if phase == .idle { schedule(afterIO: false) }
    }

    /// Arranges a turn at `deadline`, unless a timer ends by then.
    func setTimer(for deadline: Instant, at now: Instant) {
        if let earliest = timers.last, earliest <= deadline { return }
        timers.append(deadline)
        scheduler.startTimer(nanoseconds: deadline.number - min(now, deadline).number)
    }

    func timerFired() { _ = timers.popLast() }

    func scheduledTurnStarted() { isTurnScheduled = false }

    func beginGathering() {
        precondition(phase == .idle, "the runtime of a shard is not reentrant")
        phase = .gathering
    }

    func beginExecuting() { phase = .executing }

    func endTurn(nanoseconds: UInt64, hasWork: Bool) {
        phase = .idle
        busyNanoseconds += nanoseconds
        let mustYield = busyNanoseconds >= Self.busyNanosecondsMax
        if mustYield || !hasWork { busyNanoseconds = 0 }
        if hasWork { schedule(afterIO: mustYield) }
    }

    private func schedule(afterIO: Bool) {
        guard !isTurnScheduled else { return }
        isTurnScheduled = true
        scheduler.scheduleTurn(afterIO: afterIO)
    }
}
