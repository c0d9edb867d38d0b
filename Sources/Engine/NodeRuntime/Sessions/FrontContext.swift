public import MartletEnvironment
public import MartletGroups
public import MartletModel

/// Everything that a front gets from the node that hosts it.
public struct FrontContext {
    public let shard: Shard
    public let cluster: ClusterID
    public var host: any FrontHost

    /// The connection to the other shards, from which a front makes its ``Router``.
    public let routes: RouterHub

    /// The connection to the fronts of other nodes.
    public let peers: PeerRPC
    public let clock: any Clock
    public let wallClock: any WallClock
    public let random: any RandomSource

    /// Low-priority threads for work that would block the shard.
    public let workers: any Workers

    /// Normal-priority threads for work on the write path, such as validating compressed batches.
    public let codecWorkers: any Workers

    /// Threads that wait for the disk, for work on `KeyspaceMachine.readable`.
    public let readers: any Workers

    /// This shard's pipeline, through which every request passes.
    public let pipeline: RequestPipeline

    /// This shard's enforcer, which all its fronts share.
    public let quotas: QuotaEnforcer

    /// The node's queue of audit events.
    public let audit: AuditQueue

    /// Nil unless the node is configured for OIDC.
    public let tokens: (any TokenVerifier)?

    /// The node's authenticator and login throttle.
    public let logins: LoginService

    /// This shard's tracer, which all its fronts share.
    public let tracer: RequestTracer

    /// This shard's measurements of load.
    public let load: LoadMonitor

    public let memoryGauges = MemoryGauges()
    public let blockedQueues = BlockedQueues()

    /// The node's latest slow requests; any thread may read them.
    public var slowRequests: SlowRequestLog { tracer.slowRequests }

    public init(
        shard: Shard,
        cluster: ClusterID,
        host: any FrontHost,
        routes: RouterHub,
        clock: any Clock,
        wallClock: any WallClock,
        random: any RandomSource,
        workers: any Workers,
        codecWorkers: any Workers,
        readers: (any Workers)? = nil,
        quotas: QuotaEnforcer,
        audit: AuditQueue,
        tokens: (any TokenVerifier)?,
        logins: LoginService = LoginService(),
        tracing: NodeTracing? = nil,
        slowRequests: SlowRequestLog = SlowRequestLog()
    ) {
        self.shard = shard
        self.cluster = cluster
        self.host = host
        self.routes = routes
        self.clock = clock
        self.wallClock = wallClock
        self.random = random
        self.workers = workers
        self.codecWorkers = codecWorkers
        self.readers = readers ?? workers
        self.quotas = quotas
        self.audit = audit
        self.tokens = tokens
        self.logins = logins
        pipeline = RequestPipeline(shard: shard, quotas: quotas, audit: audit, wallClock: wallClock)
        logins.hashing.attach(workers)
        peers = PeerRPC(
            node: shard.node,
            shard: shard.id,
            boots: shard.boots,
            clock: clock,
            transmit: { shard.send($0, to: $1) },
            requestTurn: { host.requestTurn() }
        )
        load = LoadMonitor(shard: shard, peers: peers, clock: clock)
        tracer = RequestTracer(
            shard: shard,
            tracing: tracing,
            slowRequests: slowRequests,
            clock: clock,
            wallClock: wallClock,
            random: random
        )
    }
}

/// The services of a shard's driver; a front may retain its host.
public protocol FrontHost: AnyObject {
    /// Schedules a turn of the shard, to run once all sockets that are ready have been read.
    ///
    /// A front calls it after it has given the shard work from a socket event. Routed messages, worker
    /// results, ticks and deliveries need no call. It never runs the turn before it returns.
    func requestTurn()

    /// The cluster's members, sorted by ID, according to this shard's current metadata.
    ///
    /// Until the cluster is founded they come from the node's settings. The list is cached.
    var members: [ClusterMember] { get }

    /// Whether this node's frames currently reach `node`.
    func isConnected(to node: NodeID) -> Bool

    /// Renders the node's metrics in Prometheus' text format.
    ///
    /// `completion` is called once on this shard's thread, after this returns, and the fronts are then flushed.
    func collectMetrics(for audience: MetricsAudience, _ completion: @escaping (String) -> Void)

    /// Gathers the traffic counters of all shards, and calls `completion` like ``collectMetrics(for:_:)``.
    func collectTraffic(_ completion: @escaping (TrafficReport) -> Void)
}

/// Who reads the metrics, which decides whether they name tenants, topics, groups and keyspaces.
public enum MetricsAudience: Sendable {
    /// Sees names unless the cluster is secured.
    case anonymous

    /// Sees what an anonymous reader sees of a secured cluster; see ``ConnectionPolicy/isProtected``.
    case protected

    /// A caller that may describe the cluster.
    case authorized
}

/// A member of the cluster as clients see it.
public struct ClusterMember: Sendable, Equatable {
    public var id: NodeID

    /// Empty for a member that was added and has not started yet.
    public var name: String
    public var peerURLs: [String]
    public var clientURLs: [String]
    public var isLearner: Bool

    public init(
        id: NodeID,
        name: String,
        peerURLs: [String],
        clientURLs: [String],
        isLearner: Bool = false
    ) {
        self.id = id
        self.name = name
        self.peerURLs = peerURLs
        self.clientURLs = clientURLs
        self.isLearner = isLearner
    }
}
