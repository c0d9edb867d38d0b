internal import MartletEnvironment
public import MartletGroups
public import MartletModel
public import MartletPeerWire

/// Drives one shard and its fronts: gathers inputs, runs turns and executes their effects.
///
/// The driver calls ``tick()`` every `shard.tickNanoseconds`, ``runTurn()`` when the scheduler was asked
/// for it, and ``drainMailbox()`` after a wake-up, always on the shard's thread. A turn runs once for
/// everything that is ready, so one turn, one flush and one sync serve many requests.
public final class ShardRuntime {
    /// About a second without a write, after which the journal is sealed.
    private static let quietTicksBeforeSeal = 20

    public let shard: Shard
    public let node: NodeRuntime
    public let peers: PeerRPC
    let id: ShardID
    let environment: ShardEnvironment
    private let mailbox: ShardMailbox
    private let turns: TurnScheduler
    private let routes: RouterHub
    let host: ShardFrontHost
    private let fronts: [any ProtocolFront]
    public let quotas: QuotaEnforcer
    public let pipeline: RequestPipeline
    private let tracer: RequestTracer
    private let load: LoadMonitor

    /// When the next tick is due, counted from the end of the last one.
    private var nextTick: Instant?

    /// Registration, placement, scrapes and disk measurement run on the home shard only.
    private var registration: NodeRegistration?
    private var region: RegionRegistration?
    private var identity: IdentityAssignment?
    private var trash: TrashExpiry?
    private(set) var reconciler: PlacementReconciler?
    private(set) var scraper: MetricsScraper?
    private var diskSpace: DiskSpaceMonitor?
    private var shutdown = GracefulShutdown()
    private var metrics: ShardMetrics
    private var quietTicks = 0

    /// Buffers that every turn reuses.
    private var inputs: [ShardInput] = []
    private var effects = ShardEffects()

    /// Creates the shard's fronts; the driver should call ``tick()`` soon afterwards.
    public init(_ shard: Shard, of node: NodeRuntime, environment: ShardEnvironment) {
        precondition(shard.map.count == node.shardCount, "the shard belongs to another node")
        self.shard = shard
        id = shard.id
        self.node = node
        self.environment = environment
        mailbox = node.mailbox(of: id)
        let turns = TurnScheduler(environment.scheduler)
        self.turns = turns
        routes = RouterHub(shard: id, mailboxes: node.mailboxes) { turns.requestFlush() }
        host = ShardFrontHost(shard, of: node, turns: turns)
        metrics = ShardMetrics(of: .defaultKeyspace, peers: shard.peers)
        quotas = QuotaEnforcer(shard: shard, ledger: node.quotas, clock: environment.clock)
        shard.keyspaces.wallClock = environment.wallClock
        shard.partitions.wallClock = environment.wallClock
        shard.keyspaces.host = environment.values.map { [mailbox] in
            OffloadHost(values: $0, ledger: node.values, random: environment.random) { message in
                mailbox.post(.task { message($0.shard.keyspaces) })
            }
        }
        let context = FrontContext(
            shard: shard,
            cluster: node.settings.cluster,
            host: host,
            routes: routes,
            clock: environment.clock,
            wallClock: environment.wallClock,
            random: environment.random,
            workers: environment.workers,
            codecWorkers: environment.codecWorkers,
            readers: environment.values?.readers,
            quotas: quotas,
            audit: node.audit,
            tokens: node.settings.tokens,
            logins: node.logins,
            tracing: node.settings.tracing,
            slowRequests: node.settings.slowRequests
        )
        pipeline = context.pipeline
        tracer = context.tracer
        load = context.load
        peers = context.peers
        fronts = node.fronts.map { $0(context) }
        guard id == .home else { return }
        diskSpace = DiskSpaceMonitor()
        scraper = MetricsScraper(shard, of: node, peers: peers, workers: environment.workers)
        shard.controlPlane.upgrade.isHolding = node.settings.holdsFeatureLevel
        reconciler = PlacementReconciler(
            load: load,
            workers: environment.workers,
            mailbox: mailbox,
            observer: environment.observer
        )
        if node.settings.registersNode {
            registration = NodeRegistration(node.settings)
            region = RegionRegistration(region: node.settings.region)
            identity = IdentityAssignment()
            trash = TrashExpiry(pipeline: pipeline)
        }
        shard.controlPlane.disks.exemptNoteKind = PeerMessageKind.diagnostics.rawValue
        registration?.proposeFounders(to: shard)
    }

    deinit {
        peers.close()
        routes.close()
        for front in fronts { front.close() }
    }

    /// Returns this shard's front of the given class or protocol, which must have been registered.
    public func front<Front>(_ type: Front.Type) -> Front {
        for case let front as Front in fronts { return front }
        preconditionFailure("\(type) is not registered")
    }

    /// The number of client connections on this shard.
    public var connectionCount: Int { fronts.reduce(0) { $0 + $1.connectionCount } }

    /// The answer to a joining node's query; nil until this node has the cluster's metadata.
    public var roster: MemberRoster? { host.roster }

    /// Schedules a turn, for a caller that has given the shard work directly.
    public func requestTurn() { turns.requestTurn() }

    /// Updates the shard's clock, so that a caller that runs before the next tick notices a pause.
    public func noteTime() { shard.noteTime(environment.clock.now) }

    /// Runs the turn that the scheduler was asked for.
    public func runTurn() {
        turns.scheduledTurnStarted()
        turns.beginGathering()
        shard.advance(to: environment.clock.now)
        readMailbox()
        turn()
    }

    /// Runs a turn for the timer that the scheduler was asked for.
    public func timerFired() {
        turns.timerFired()
        if !turns.isTurnScheduled { runTurn() }
    }

    /// Processes the mailbox after a wake-up, unless a scheduled turn will do so.
    public func drainMailbox() {
        guard !turns.isTurnScheduled, !mailbox.isEmpty else { return }
        turns.beginGathering()
        shard.advance(to: environment.clock.now)
        readMailbox()
        turn()
    }

    /// Runs the timers of the shard and its fronts, and then a turn.
    public func tick() {
        turns.beginGathering()
        let now = environment.clock.now
        shard.advance(to: now)
        quotas.tick(lateness: nextTick.map { now.number - min($0, now).number } ?? 0)
        if shard.isReady {
            for front in fronts { front.advance(to: now) }
            peers.pending.advance(to: now)
        }
        if let event = registration?.tick(shard) { environment.observer?.report(event) }
        region?.tick(shard)
        identity?.tick(shard, random: environment.random)
        for event in trash?.tick(shard, wallClock: environment.wallClock) ?? [] {
            environment.observer?.report(event)
        }
        if let report = load.tick(at: now, fronts: fronts) {
            node.execute(on: .home) { $0.load.submit(report) }
        }
        reconciler?.tick(shard)
        scraper?.tick()
        metrics.follow(shard.peers)
        environment.observer?.didTick(shard)
        quietTicks += 1
        if quietTicks == Self.quietTicksBeforeSeal { environment.storage.sealJournal() }
        shutdown.tick(shard, fronts: fronts, storage: environment.storage, barrier: node.shutdown)
        turn()
        diskSpace?.tick(shard, storage: environment.storage)
        nextTick = environment.clock.now + shard.tickNanoseconds
    }

    private func readMailbox() {
        var batch: [ShardInput] = []
        swap(&batch, &inputs)
        mailbox.drain(into: &batch)
        // A lease would end early if its timestamp were older than its request.
        if !batch.isEmpty { shard.noteTime(environment.clock.now) }
        for input in batch { process(input) }
        batch.removeAll(keepingCapacity: true)
        inputs = batch
    }

    private func process(_ input: ShardInput) {
        switch input {
        case .frame(let frame, let peer, let isVerified):
            metrics.noteReceived(frame.count, from: peer)
            shard.receive(frame, from: peer, isSound: isVerified)
        case .shard(let message, let source): shard.receive(message, from: source)
        case .peerEvent(let event):
            // This may be the start of an outage that takes this node down too.
            if case .disconnected = event { shard.engine.journal.recordCommits() }
            metrics.note(event)
            environment.observer?.report(.peer(event))
        case .storage(let completion): shard.completed(completion)
        case .records(let outcome): shard.completed(outcome)
        case .diskSpace(let availableBytes):
            for event in diskSpace?.finish(availableBytes: availableBytes, for: shard) ?? [] {
                environment.observer?.report(event)
            }
        case .appendTiming(let timing): metrics.note(timing)
        case .snapshotTiming(let nanoseconds): metrics.noteSnapshotSaved(nanoseconds: nanoseconds)
        case .front(let work):
            metrics.noteRoutedBatch()
            work.run(on: fronts)
        case .task(let task): task(self)
        }
    }

    private func turn() {
        let start = environment.clock.now
        routes.flush()
        turns.beginExecuting()
        // A front may react to a completion with its next request, which waits for the next turn.
        shard.turn(into: &effects)
        execute(effects)
        routes.flush()
        let end = max(start, environment.clock.now)
        if let deadline = shard.engine.deadline { turns.setTimer(for: deadline, at: end) }
        metrics.noteTurn(nanoseconds: end.number - start.number)
        // Other shards can keep the mailbox filled, which must not starve this shard's sockets.
        let hasMail = node.shardCount > 1 && !mailbox.isEmpty
        turns.endTurn(nanoseconds: end.number - start.number, hasWork: shard.hasWork || hasMail)
    }

    private func execute(_ effects: ShardEffects) {
        environment.observer?.willExecute(effects, of: shard)
        // These precede whatever the fronts route in reaction to the same turn.
        for (target, message) in effects.shardMessages {
            node.mailbox(of: target).post(.shard(message, from: id))
        }
        for frame in effects.frames {
            metrics.noteSent(frame.bytes.count, to: frame.target)
            environment.network?.send(frame.bytes, to: frame.target)
        }
        if !effects.journalJobs.isEmpty {
            quietTicks = 0
            environment.storage.submit(effects.journalJobs)
        }
        if !effects.snapshotJobs.isEmpty { environment.storage.submit(effects.snapshotJobs) }
        for read in effects.recordReads where !environment.storage.submit(read) {
            shard.refused(read)
        }
        for front in fronts { front.deliver(effects) }
        for note in effects.notes { peers.receive(note.bytes, from: note.node) }
        if !effects.notes.isEmpty { flushFronts() }
        for event in effects.events {
            metrics.note(event)
            environment.observer?.report(.shard(event))
        }
        environment.observer?.didExecute(effects, of: shard)
    }
}

extension ShardRuntime {
    /// Copies this shard's counters, and optionally writes its share of the node's metrics.
    func addCounters(to sample: inout ShardSample, includingMetrics: Bool) {
        sample.traffic = fronts.map { $0.traffic }
        sample.usage = quotas.totalUsage
        if id == .home { sample.cluster = ClusterSample(shard) }
        guard includingMetrics else { return }
        for front in fronts { front.writeMetrics(into: &sample.page) }
        sample.page.write(metrics, of: shard)
        tracer.writeMetrics(into: &sample.page)
        sample.page.writeLoad(metrics, of: shard, id: id, connectionCount: connectionCount)
        sample.page.write(.shedding, isTrue: quotas.isShedding)
        sample.page.write(.shedRequests, quotas.shedCount)
        reconciler?.writeMetrics(into: &sample.page)
        environment.observer?.writeMetrics(of: shard, into: &sample.page)
    }

    func failOver(from node: NodeID) { shard.engine.failOver(from: node) }

    func flushFronts() { for front in fronts { front.flush() } }
}

extension NodeRuntime {
    /// Runs `body` later on a shard's thread; any thread may call it.
    public func execute(on shard: ShardID, _ body: @escaping @Sendable (ShardRuntime) -> Void) {
        mailbox(of: shard).post(.task(body))
    }
}
