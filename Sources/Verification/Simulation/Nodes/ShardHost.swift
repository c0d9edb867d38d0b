internal import DequeModule
internal import MartletCheckers
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNode
internal import MartletNodeRuntime
internal import MartletPeerWire

/// The thread of one shard: it decides when the real `ShardRuntime` ticks, runs a turn and reads its
/// mailbox.
final class ShardHost: SimulationComponent, CustomStringConvertible {
    let context: SimulationContext
    let node: SimulatedNode
    let id: ShardID
    let nodeHost: NodeHost
    private(set) var recovery: ShardRecovery
    let mailbox: ShardMailbox
    let cpu: SimulatedCPU
    var observed = ObservedShard()
    /// Until this time the thread does not run, while the node's other shards do.
    var stalledUntil: UInt64 = 0
    /// False after a crash.
    ///
    /// The runtime may still finish its turn, but nothing leaves the process.
    private(set) var isAlive = true
    private(set) var tickedAt: UInt64 = 0
    /// Whether the current turn began by reading the mailbox, which that of a tick does not.
    private(set) var hasReadMailbox = true
    /// Whether the current event runs on the shard's thread.
    private(set) var isOnThread = false
    private let workers: SimulatedWorkers
    private let readers: SimulatedWorkers
    /// Nil only during initialization, because its environment refers to this object.
    private var runtime: ShardRuntime?
    private var submitted: [(ShardRuntime) -> Void] = []
    /// The tasks that became due while the CPU was busy.
    private var runQueue = Deque<SimulationContext.Action>()
    private var isDrainScheduled = false

    init(_ recovery: ShardRecovery, of node: SimulatedNode, in process: NodeRuntime, host: NodeHost)
    {
        context = host.context
        self.node = node
        self.recovery = recovery
        id = recovery.id
        nodeHost = host
        cpu = SimulatedCPU(context)
        mailbox = process.mailbox(of: id)
        let wake = { @Sendable [wakeUps = context.wakeUps, index = node.index, id] in
            wakeUps.add(node: index, shard: id)
        }
        (workers, readers) = (SimulatedWorkers(wake: wake), SimulatedWorkers(wake: wake))
        let devices = ShardDevices(self)
        let storage = StorageModel(self)
        let interceptor = TurnInterceptor(self, storage: storage)
        let environment = ShardEnvironment(
            scheduler: devices,
            storage: storage,
            network: interceptor,
            clock: devices,
            wallClock: devices,
            random: devices,
            workers: workers,
            values: ValueReads(self).environment(on: readers),
            observer: interceptor
        )
        runtime = ShardRuntime(recovery.shard, of: process, environment: environment)
    }

    var shard: Shard { recovery.shard }
    var roster: MemberRoster? { runtime?.roster }
    var volume: SimulatedVolume { node.volumes[id.number] }
    var description: String { "node \(node.id) shard \(id)" }

    func owns(_ group: GroupID) -> Bool { shard.owner(of: group) == id }

    func start() {
        recovery.releaseReplicas()
        run(after: 1_000) { self.tick() }
    }

    func terminate(in tasks: TaskScheduler) {
        isAlive = false
        submitted = []
        runQueue = []
        // The crash may have happened within a turn, which must not be reentered.
        schedule(after: 0) { tasks.enter(self.discardSessions) }
    }

    func discardSessions() {
        if let runtime { SimulatedFronts.discardSessions(of: runtime, options: options) }
    }

    /// Schedules work on the shard's thread.
    ///
    /// A pause, a stall or earlier work delays it, and a crash cancels it.
    func run(after delay: UInt64, _ action: @escaping SimulationContext.Action) {
        runInBackground(after: delay) { [self] in
            if isFaulty, now < stalledUntil { return run(after: stalledUntil - now, action) }
            if runQueue.isEmpty, cpu.backlog == 0 { return try runOnThread(action) }
            runQueue.append(action)
            if runQueue.count == 1 { scheduleRunQueue() }
        }
    }

    private func scheduleRunQueue() {
        runInBackground(after: cpu.backlog) { [self] in
            if cpu.backlog == 0 { try runOnThread(runQueue.removeFirst()) }
            if !runQueue.isEmpty { scheduleRunQueue() }
        }
    }

    private func runOnThread(_ action: SimulationContext.Action) throws {
        isOnThread = true
        defer { isOnThread = false }
        try action()
    }

    /// Schedules work on another thread of the process, which a stall of the shard does not delay.
    func runInBackground(after delay: UInt64, _ action: @escaping SimulationContext.Action) {
        guard isAlive else { return }
        let delay = isOnThread ? delay + cpu.backlog : delay
        schedule(after: delay, on: node) { if self.isAlive { try action() } }
    }

    /// Calls the shard directly, bypassing the fronts, and schedules a turn.
    func call(_ body: (Shard) -> Void) {
        guard shard.isReady else { return }
        shard.advance(to: node.clock.reading(at: now))
        body(shard)
        runtime?.requestTurn()
    }

    /// Creates the session of a new client connection, or nil if the shard accepts none yet.
    func makeSession(on port: ClientNetwork.Port) -> (any ProtocolSession)? {
        guard let runtime, shard.isReady else { return nil }
        cpu.charge { $0.connection }
        return SimulatedFronts.makeSession(on: port, of: runtime, options: options)
    }

    func front<Front: ProtocolFront>(_ type: Front.Type) -> Front? { runtime?.front(type) }

    /// Runs work from another thread on the shard's, in the order of the calls.
    func execute(_ work: @escaping (ShardRuntime) -> Void) {
        guard isAlive else { return }
        submitted.append(work)
        run(after: context.delayRandom.between(UInt64(1_000)...100_000)) { [self] in
            if let runtime { submitted.removeFirst()(runtime) }
        }
    }

    func startTimer(nanoseconds: UInt64) {
        let lateness = context.delayRandom.between(UInt64(1_000)...100_000)
        run(after: nanoseconds + lateness) { self.runtime?.timerFired() }
    }

    func scheduleTurn() {
        run(after: context.delayRandom.between(UInt64(1_000)...100_000)) { self.runtime?.runTurn() }
    }

    /// Schedules what other threads have asked for: reading the mailbox and running worker jobs.
    func wakeUp() {
        for ticket in workers.takeNewTickets() {
            let delay = isFaulty ? context.delayRandom.heavyTailed(200_000) : 100_000
            runInBackground(after: delay) { self.workers.run(ticket) }
        }
        for ticket in readers.takeNewTickets() {
            runInBackground(after: ValueReads(self).nextLatency()) { self.readers.run(ticket) }
        }
        guard !isDrainScheduled, !mailbox.isEmpty else { return }
        isDrainScheduled = true
        let isSlow = isFaulty && options.has(.shardStalls) && node.volumes.count > 1
        let delay =
            isSlow
            ? context.delayRandom.heavyTailed(100_000)
            : context.delayRandom.between(UInt64(1_000)...100_000)
        run(after: delay) { [self] in
            isDrainScheduled = false
            runtime?.drainMailbox()
        }
    }

    private func tick() {
        tickedAt = now
        for group in nodeHost.monitors.catalog.keyspaceGroups where owns(group) {
            shard.keyspace(group)?.watches.pace = options.watchPace
        }
        let interval = node.clock.trueDuration(options.shard.tickNanoseconds)
        if context.costs == nil { run(after: interval) { self.tick() } }
        // As on an event loop, the interval begins when the tick's work ends.
        defer { if context.costs != nil { run(after: interval) { self.tick() } } }
        shard.load.cpuShare = cpu.measureShare()
        if id == .home, options.changesMembers || !options.features.isEmpty {
            node.process?.reportConnections(nodeHost.network)
            node.process?.peers.passTick(of: shard)
        }
        hasReadMailbox = false
        runtime?.tick()
        hasReadMailbox = true
    }
}

/// The clocks, randomness and scheduler of one shard.
private final class ShardDevices: ShardScheduler, MartletEnvironment.Clock, WallClock, RandomSource
{
    private unowned let host: ShardHost
    private var random: SeededGenerator

    init(_ host: ShardHost) {
        self.host = host
        random = SeededGenerator(
            seed: host.options.seed &+ host.node.starts << 32,
            subsystem: "process",
            number: 100 * host.node.index + host.id.number
        )
    }

    var now: Instant { host.node.clock.reading(at: host.now + host.cpu.backlog) }

    var milliseconds: Int64 { host.context.wallMilliseconds }

    func next() -> UInt64 { random.next() }

    func scheduleTurn(afterIO: Bool) { host.scheduleTurn() }

    func startTimer(nanoseconds: UInt64) { host.startTimer(nanoseconds: nanoseconds) }
}
