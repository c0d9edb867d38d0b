internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletSystemEnvironment
internal import NIOCore
internal import Synchronization

/// Runs one shard's runtime on an event loop.
final class ShardLoop: Sendable {
    /// Turns requests for a turn into tasks of the event loop.
    private final class Scheduler: ShardScheduler {
        /// Long enough that the task is not ready yet when the loop looks for further ones.
        private static let pause = TimeAmount.microseconds(10)

        private let shard: ShardLoop

        init(_ shard: ShardLoop) { self.shard = shard }

        func startTimer(nanoseconds: UInt64) {
            // It fails only if the loop is shutting down.
            _ = try? shard.loop.scheduleCallback(
                in: .nanoseconds(Int64(nanoseconds)),
                handler: shard
            )
        }

        func scheduleTurn(afterIO: Bool) {
            let state = shard.state
            guard afterIO else { return shard.loop.execute { state.value?.runtime.runTurn() } }
            shard.loop.scheduleTask(in: Self.pause) { state.value?.runtime.runTurn() }
        }
    }

    private struct Running {
        let runtime: ShardRuntime
        let ticker: RepeatedTask
        var pacer: InputPacer?
        var measured = (at: NIODeadline.now(), cpuSeconds: SystemClock.threadCPUSeconds)

        mutating func measureLoad() {
            let (now, cpuSeconds) = (NIODeadline.now(), SystemClock.threadCPUSeconds)
            let seconds = Double(max(1, (now - measured.at).nanoseconds)) / 1e9
            runtime.shard.load.cpuShare = (cpuSeconds - measured.cpuSeconds) / seconds
            measured = (now, cpuSeconds)
        }
    }

    let id: ShardID
    let loop: any EventLoop

    /// Nil until the shard has started.
    private let state: NIOLoopBoundBox<Running?>
    private let hasMetadata = Atomic(false)
    private let mailbox = MailboxWatch()

    init(_ id: ShardID, on loop: any EventLoop) {
        self.id = id
        self.loop = loop
        state = NIOLoopBoundBox.makeEmptyBox(valueType: Running.self, eventLoop: loop)
    }

    /// The runtime of a started shard; it may be used only on the loop.
    var runtime: ShardRuntime {
        guard let running = state.value else { preconditionFailure("shard \(id) has not started") }
        return running.runtime
    }

    /// The node as its in-process clients see it, if this is the home shard.
    var localNode: LocalNode { LocalNode { [self] job in loop.execute { job(self.runtime) } } }

    /// Whether the shard can serve connections; it may be read on any thread.
    var isReady: Bool { hasMetadata.load(ordering: .relaxed) }

    /// Creates the runtime on the loop and starts its ticks.
    func start(_ make: @escaping @Sendable (any ShardScheduler) -> ShardRuntime) async throws {
        try await loop.submit { [self] in
            let runtime = make(Scheduler(self))
            let ticker = loop.scheduleRepeatedTask(
                initialDelay: .zero,
                delay: .nanoseconds(Int64(runtime.shard.tickNanoseconds))
            ) { [self] _ in
                state.value?.measureLoad()
                state.value?.runtime.tick()
                hasMetadata.store(state.value?.runtime.shard.isReady == true, ordering: .relaxed)
            }
            state.value = Running(runtime: runtime, ticker: ticker)
            // Messages that arrived before the start have had their wake-up.
            wake()
        }.get()
    }

    /// Makes the loop drain the shard's mailbox; it may be called on any thread.
    func wake() {
        mailbox.willWake()
        loop.execute { [self] in
            mailbox.didWake()
            state.value?.runtime.drainMailbox()
        }
    }

    /// The pacer of this loop's clients, whose requests may go to any of `shards`; only for use on the loop.
    func pacer(among shards: [ShardLoop]) -> InputPacer {
        if let pacer = state.value?.pacer { return pacer }
        let (others, measurements) = (
            shards.filter { $0 !== self }.map(\.mailbox), LoopWatch.current
        )
        let pacer = InputPacer(
            on: loop,
            windows: runtime.quotas.writeWindows,
            pollCount: { measurements.pollCount },
            isCongested: { others.contains(where: \.isBehind) }
        )
        state.value?.pacer = pacer
        return pacer
    }

    /// Breaks the reference cycles through the runtime once no connection is left that could use it.
    ///
    /// A loop that shuts down closes its channels first, and then fails its scheduled tasks.
    func freeWhenLoopEnds() {
        loop.scheduleTask(deadline: .distantFuture) {}.futureResult
            .whenFailure { [state] _ in state.value = nil }
    }

    func stopTicking() async {
        _ = try? await loop.submit { [state] in state.value?.ticker.cancel() }.get()
    }
}

extension ShardLoop: NIOScheduledCallbackHandler {
    func handleScheduledCallback(eventLoop: some EventLoop) { state.value?.runtime.timerFired() }
}
