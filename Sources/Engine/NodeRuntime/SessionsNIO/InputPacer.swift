internal import MartletController
internal import MartletModel
public import NIOCore

/// Limits the time that an event loop spends on client input between two polls of its sockets (docs/design/budgets.md).
///
/// Ticks, peers' frames and storage completions therefore wait for one round at most, however much clients
/// send. Connections with further input stop reading and wait in an `InputQueue`.
/// A pacer is used only on its loop.
public final class InputPacer {
    static let roundTime = TimeAmount.milliseconds(1)

    /// The length of a round without a backlog or a second tenant.
    ///
    /// Each round's writes are one batch, so dividing a burst would add syncs and messages.
    private static let burstTime = TimeAmount.milliseconds(5)

    /// How long the loop counts as contested after input from different tenants.
    private static let contestTime = TimeAmount.seconds(5)

    /// The time between rounds while another shard is behind with the requests that were routed to it.
    static let congestionPause = TimeAmount.milliseconds(10)

    /// Input up to this size is light: a few requests of a client that waits for its responses.
    static let lightBytesMax = 2 << 10

    private static let pollPause = TimeAmount.microseconds(10)

    private let loop: any EventLoop
    private let now: () -> NIODeadline
    private let pollCount: () -> UInt64
    private let isCongested: () -> Bool
    private let windows: WriteWindows
    private let queue = InputQueue()
    private var round = (poll: UInt64.max, timeLeft: TimeAmount.zero, isCongested: false)
    private var isScheduled = false
    private var lastTenant: TenantID?
    private var contestedUntil: NIODeadline?

    /// `pollCount` increases whenever the loop polls its sockets, and `isCongested` says whether a shard
    /// that requests may be routed to is behind.
    public init(
        on loop: any EventLoop,
        windows: WriteWindows,
        now: @escaping () -> NIODeadline = NIODeadline.now,
        pollCount: @escaping () -> UInt64,
        isCongested: @escaping () -> Bool
    ) {
        self.loop = loop
        self.now = now
        self.pollCount = pollCount
        self.isCongested = isCongested
        self.windows = windows
        windows.onOpen = { [weak self] tenant in
            self?.queue.resume(tenant)
            self?.scheduleRound()
        }
    }

    /// Whether input may be processed now instead of being queued; `isDivisible` if it has several slices.
    func admits(byteCount: Int, isDivisible: Bool, of tenant: TenantID?) -> Bool {
        if let tenant, tenant != lastTenant {
            if lastTenant != nil { contestedUntil = now() + Self.contestTime }
            lastTenant = tenant
        }
        beginRoundIfPolled()
        guard round.timeLeft > .zero, !round.isCongested, !queue.hasTurns,
            !queue.hasInput(of: tenant)
        else { return false }
        return byteCount <= Self.lightBytesMax || !(isDivisible && isContested || isHeld(tenant))
    }

    /// Charges the time that `work` takes to the round, and returns it.
    @discardableResult
    func charge(_ work: () -> Void) -> TimeAmount {
        let start = now()
        work()
        let time = now() - start
        round.timeLeft = round.timeLeft - time
        return time
    }

    /// Queues a connection that had no waiting input.
    func enqueue(_ connection: PacedInputHandler, byteCount: Int) {
        BudgetDelay.input.note()
        queue.append(connection, isLight: byteCount <= Self.lightBytesMax)
        scheduleRound()
    }

    private var isContested: Bool { contestedUntil != nil }

    private func isHeld(_ tenant: TenantID?) -> Bool {
        tenant.map { windows.holdsInput(of: $0, isContested: isContested) } ?? false
    }

    private func beginRoundIfPolled() {
        let poll = pollCount()
        guard poll != round.poll else { return }
        if let end = contestedUntil, now() >= end { contestedUntil = nil }
        let isShort = isContested || queue.hasTurns
        round = (poll, isShort ? Self.roundTime : Self.burstTime, isCongested())
    }

    /// A loop runs due timers without polling in between, so the timer repeats until it has polled.
    private func scheduleRound(after pause: TimeAmount = InputPacer.pollPause) {
        guard !isScheduled, queue.hasTurns else { return }
        isScheduled = true
        let poll = round.poll
        _ = loop.assumeIsolated().scheduleTask(in: round.isCongested ? Self.congestionPause : pause)
        {
            self.isScheduled = false
            guard self.pollCount() == poll else { return self.runRound() }
            self.scheduleRound(after: min(pause * 2, Self.roundTime))
        }
    }

    private func runRound() {
        beginRoundIfPolled()
        repeat {
            queue.runTurn(isHeld: isHeld) { connection in
                charge { if connection.deliverSlice() { queue.append(connection, isLight: false) } }
            }
        } while queue.hasTurns && round.timeLeft > .zero
        scheduleRound()
    }
}
