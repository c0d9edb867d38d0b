internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// The values of `Waiter.client` and `WatchStreamID.client` that belong to this front.
enum WaiterClient {
    static let calls: UInt32 = 0
    static let recipes: UInt32 = 1
    static let probes: UInt32 = 2
    static let inspections: UInt32 = 3
    static let metadata: UInt32 = 4
    static let operations: UInt32 = 9
}

/// What the parts of one shard's front share: the shard, time, counters and the other shards.
final class ShardContext {
    let environment: FrontContext
    let shard: Shard
    let operations = WaiterTable(client: WaiterClient.operations)
    let settings: EtcdFrontSettings
    let budgets: EtcdBudgets
    let random: any RandomSource
    let router: Router<EtcdFront>
    let wallClock: any WallClock
    let quotas: QuotaEnforcer
    let pipeline: RequestPipeline
    let tracer: RequestTracer
    let access: AccessControl
    private(set) lazy var sync = MetadataSync(self)
    private(set) lazy var gate = ReadinessGate(self)
    var counters = FrontCounters()
    var traffic = TrafficTable()

    /// The time of the last tick, for timers.
    private(set) var now: Instant

    /// The time of the last clock reading, for deadlines and call durations.
    ///
    /// One reading serves a whole socket read or turn, so a call that is answered at once takes no time.
    private(set) var moment: Instant

    /// Whether this node is a learner, which serves few methods.
    private(set) var isLearner = false

    private(set) var isShuttingDown = false

    private let clusterID: ClusterID
    private let host: any FrontHost
    private let clock: any Clock
    let tokens: (any TokenVerifier)?

    /// The default keyspace's leadership, cached on the home shard once per batch of responses.
    private var defaultLeadership = (hasLeader: false, term: Term.zero)
    private var seenMetadataVersion: UInt64 = 0

    /// The closures that wait for a worker or for another shard.
    private var continuations = SlotTable<(any Sendable) -> Void>()

    /// The closures that wait for this shard's copy of the metadata to reach a version.
    private var metadataWaiters: [(version: UInt64, resume: () -> Void)] = []

    init(_ context: FrontContext, settings: EtcdFrontSettings, budgets: EtcdBudgets) {
        environment = context
        shard = context.shard
        self.settings = settings
        self.budgets = budgets
        random = context.random
        router = Router(context.routes)
        clusterID = context.cluster
        host = context.host
        clock = context.clock
        wallClock = context.wallClock
        quotas = context.quotas
        pipeline = context.pipeline
        tracer = context.tracer
        tokens = context.tokens
        access = AccessControl(context.shard, context.pipeline)
        now = context.clock.now
        moment = now
    }

    var isHome: Bool { router.shard == .home }

    var members: [ClusterMember] { host.members }

    func owner(of group: GroupID) -> ShardID { shard.owner(of: group) }

    func owns(_ group: GroupID) -> Bool { owner(of: group) == router.shard }

    func isConnected(to node: NodeID) -> Bool { host.isConnected(to: node) }

    func requestTurn() { host.requestTurn() }

    func collectMetrics(for audience: MetricsAudience, _ completion: @escaping (String) -> Void) {
        host.collectMetrics(for: audience, completion)
    }

    func collectTraffic(_ completion: @escaping (TrafficReport) -> Void) {
        host.collectTraffic(completion)
    }

    func beginShutdown() { isShuttingDown = true }

    func readClock() {
        moment = max(moment, clock.now)
        shard.noteTime(moment)
    }

    func advance(to time: Instant) {
        now = max(now, time)
        readClock()
        refreshLeadership()
        refreshRole()
        traffic.tick(shard)
    }

    /// Reacts to new metadata; it is called after every turn.
    func turnEnded() {
        let version = shard.metadataVersion
        if version != seenMetadataVersion {
            seenMetadataVersion = version
            refreshRole()
        }
        guard !metadataWaiters.isEmpty else { return }
        let ready = metadataWaiters.filter { $0.version <= version }
        metadataWaiters.removeAll { $0.version <= version }
        for waiter in ready { waiter.resume() }
    }

    /// Calls `body` after the first turn at which this shard has at least that metadata version.
    func awaitMetadata(version: UInt64, then body: @escaping () -> Void) {
        metadataWaiters.append((version, body))
        requestTurn()
    }

    func refreshLeadership() {
        guard isHome else { return }
        let status = shard.status(.defaultKeyspace)
        defaultLeadership = (status?.leader != nil, status?.term ?? .zero)
    }

    /// Whether this node knows a leader of a keyspace; valid on its owner and on the home shard.
    ///
    /// The keyspace then no longer waits for its turn to elect one.
    func hasLeader(_ group: GroupID) -> Bool {
        guard group == .defaultKeyspace else {
            shard.requestLeader(of: group)
            guard let status = shard.status(group) else { return shard.leader(of: group) != nil }
            return status.leader != nil
        }
        if !defaultLeadership.hasLeader { refreshLeadership() }
        return defaultLeadership.hasLeader
    }

    /// The header of a response about a keyspace; valid on its owner and on the home shard.
    func header(revision: Int64, of group: GroupID) -> ResponseHeader {
        let term =
            if group == .defaultKeyspace {
                defaultLeadership.term
            } else {
                shard.status(group)?.term ?? shard.lastTerm(of: group)
            }
        return ResponseHeader(
            clusterID: clusterID.number,
            memberID: shard.node.number,
            revision: revision,
            raftTerm: term.number
        )
    }

    /// A random positive number, for a lease or a member.
    func randomID() -> Int64 { Int64(truncatingIfNeeded: random.next() >> 1) | 1 }

    /// Schedules a turn if the keyspace's watches have history or progress to send.
    func wakeWatches(_ machine: KeyspaceMachine, of group: GroupID) {
        guard machine.watches.hasBacklog else { return }
        shard.wakeWatches(of: group)
        requestTurn()
    }

    /// Whether the caller's OIDC token has expired.
    func hasExpired(_ caller: Caller) -> Bool {
        guard case .bearer(let expiry) = caller.credential else { return false }
        return wallClock.milliseconds >= expiry
    }

    func audit(
        _ method: EtcdMethod,
        by caller: Caller,
        resource: String,
        _ outcome: AuditEvent.Outcome
    ) {
        let action = String(method.path.split(separator: "/").last ?? "")
        pipeline.record(
            outcome,
            action,
            on: resource,
            by: caller.identity,
            from: caller.host,
            api: .etcd
        )
    }

    private func refreshRole() {
        isLearner = host.members.contains { $0.id == shard.node && $0.isLearner }
    }
}

// Asynchronous work whose continuation stays on this shard, and so need not be `Sendable`.
extension ShardContext {
    /// A job on a worker thread.
    struct Job {
        let pool: JobPool
        fileprivate let ticket: WorkTicket
        fileprivate let continuation: SlotID
    }

    /// Runs `work` on a worker and `completion` on this shard; nil if the workers reject the job.
    func offload<Value: Sendable>(
        to pool: JobPool,
        as standing: JobAdmission,
        _ work: @escaping @Sendable () -> Value,
        completion: @escaping (Value) -> Void
    ) -> Job? {
        let id = suspend(completion)
        let ticket = router.offload(to: threads(of: pool), as: standing, work) { front, value in
            front.context.resume(id, with: value)
        }
        if ticket == nil { continuations.remove(id) }
        return ticket.map { Job(pool: pool, ticket: $0, continuation: id) }
    }

    /// Drops a job if it has not started; its completion is never called.
    func cancel(_ job: Job) {
        threads(of: job.pool).cancel(job.ticket)
        continuations.remove(job.continuation)
    }

    /// Runs `question` on the front of `target`, and `completion` on this shard with its reply.
    ///
    /// `question` must reply exactly once. Both run before this returns if `target` is this shard and
    /// the reply is immediate.
    func ask<Value: Sendable>(
        _ target: ShardID,
        _ question: @escaping @Sendable (EtcdFront, _ reply: @escaping (Value) -> Void) -> Void,
        completion: @escaping (Value) -> Void
    ) {
        let id = suspend(completion)
        let origin = router.shard
        router.send(to: target) { front in
            question(front) { [unowned context = front.context] value in
                context.router.send(to: origin) { $0.context.resume(id, with: value) }
            }
        }
    }

    func discardCallbacks() {
        (continuations, metadataWaiters) = (SlotTable(), [])
        sync.discardCallbacks()
        gate.discardCallbacks()
    }

    /// Checks an OIDC token off the shard, and calls `completion` on this shard.
    func verify(
        bearerToken token: String,
        completion: @escaping (Result<VerifiedToken, TokenError>) -> Void
    ) {
        guard let tokens else {
            return completion(.failure(.invalid(reason: "OIDC is not configured")))
        }
        tokens.verify(token, completion: callback(completion))
    }

    /// Returns a function that any thread may call, exactly once, to run `completion` on this shard.
    func callback<Value: Sendable>(
        _ completion: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        let (id, post) = (suspend(completion), router.poster)
        return { value in post { $0.context.resume(id, with: value) } }
    }

    private func threads(of pool: JobPool) -> any Workers {
        switch pool {
        case .workers: environment.workers
        case .readers: environment.readers
        }
    }

    private func suspend<Value: Sendable>(_ completion: @escaping (Value) -> Void) -> SlotID {
        continuations.insert { erased in
            guard let value = erased as? Value else {
                preconditionFailure("a continuation for \(Value.self) got another type")
            }
            completion(value)
        }
    }

    private func resume(_ id: SlotID, with value: some Sendable) {
        guard let continuation = continuations.remove(id) else { return }
        readClock()
        continuation(value)
    }
}
