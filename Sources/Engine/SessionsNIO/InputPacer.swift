internal import DequeModule
public import NIOCore

/// Limits the time that an event loop spends on client input between two polls of its sockets (ADR 70).
///
/// Ticks, peers' frames and storage completions therefore wait for one round at most, however much clients
/// send. Connections with further input stop reading and take turns, and those with little of it go first.
/// A pacer is used only on its loop.
public final class InputPacer {
    static let roundTime = TimeAmount.milliseconds(1)

    /// The time between rounds while another shard is behind with the requests that were routed to it.
    static let congestionPause = TimeAmount.milliseconds(10)

    /// Input up to this size is light: a few requests of a client that waits for its responses.
    static let lightBytesMax = 2 << 10

    private static let pollPause = TimeAmount.microseconds(10)

    private let loop: any EventLoop
    private let now: () -> NIODeadline
    private let pollCount: () -> UInt64
    private let isCongested: () -> Bool
    private var light: Deque<PacedInputHandler> = []
    private var heavy: Deque<PacedInputHandler> = []
    private var round = (poll: UInt64.max, timeLeft: TimeAmount.zero, isCongested: false)
    private var isScheduled = false
    private var longestDelay = TimeAmount.zero

    /// `pollCount` increases whenever the loop polls its sockets, and `isCongested` says whether a shard
    /// that requests may be routed to is behind.
    public init(
        on loop: any EventLoop,
        now: @escaping () -> NIODeadline = NIODeadline.now,
        pollCount: @escaping () -> UInt64,
        isCongested: @escaping () -> Bool
    ) {
        self.loop = loop
        self.now = now
        self.pollCount = pollCount
        self.isCongested = isCongested
    }

    /// Returns the longest that input has waited since the last call.
    public func takeDelay() -> TimeAmount {
        defer { longestDelay = .zero }
        return longestDelay
    }

    /// Whether input may be processed now instead of being queued.
    func admits(byteCount: Int) -> Bool {
        beginRoundIfPolled()
        return round.timeLeft > .zero && !round.isCongested && light.isEmpty
            && (heavy.isEmpty || byteCount <= Self.lightBytesMax)
    }

    /// Charges the time that `work` takes to the round.
    func charge(_ work: () -> Void) {
        let start = now()
        work()
        round.timeLeft = round.timeLeft - (now() - start)
    }

    /// Queues a connection that had no waiting input.
    func enqueue(_ connection: PacedInputHandler, byteCount: Int) {
        connection.waitingSince = now()
        if byteCount <= Self.lightBytesMax {
            light.append(connection)
        } else {
            heavy.append(connection)
        }
        scheduleRound()
    }

    private func beginRoundIfPolled() {
        let poll = pollCount()
        if poll != round.poll { round = (poll, Self.roundTime, isCongested()) }
    }

    /// A loop runs due timers without polling in between, so the timer repeats until it has polled.
    private func scheduleRound(after pause: TimeAmount = InputPacer.pollPause) {
        guard !isScheduled else { return }
        isScheduled = true
        let poll = round.poll
        _ = loop.assumeIsolated().scheduleTask(in: round.isCongested ? Self.congestionPause : pause)
        {
            self.isScheduled = false
            guard self.pollCount() == poll else { return self.runRound() }
            self.scheduleRound(after: min(pause * 2, Self.roundTime))
        }
    }

    /// Serves each queue at least once, so that neither starves.
    private func runRound() {
        beginRoundIfPolled()
        while let connection = light.popFirst() {
            serve(connection)
            if round.timeLeft <= .zero { break }
        }
        while let connection = heavy.popFirst() {
            serve(connection)
            if round.timeLeft <= .zero { break }
        }
        if !light.isEmpty || !heavy.isEmpty { scheduleRound() }
    }

    private func serve(_ connection: PacedInputHandler) {
        longestDelay = max(longestDelay, now() - connection.waitingSince)
        charge { if connection.deliverSlice() { heavy.append(connection) } }
    }
}
