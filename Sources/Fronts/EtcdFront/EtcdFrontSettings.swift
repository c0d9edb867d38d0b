internal import MartletCryptography
public import MartletEtcdWire
public import MartletGroups
public import MartletModel

/// What an operator may tune.
public struct EtcdFrontSettings: Sendable {
    /// How long a watch with `progress_notify` stays without word; etcd's default.
    ///
    /// Up to a tenth is added by chance, so that a client's watches do not all report at once.
    public var progressNanoseconds: UInt64 = 600_000_000_000

    /// How long a stream that asked for a leader bears to be without: three election timeouts.
    public var leaderlessNanoseconds: UInt64 = 3_000_000_000

    /// The shortest lease TTL that this node grants; the keyspace itself grants at least 2 s.
    public var leaseSecondsMin: Int64 = 1

    public var limits = RequestLimits()
    public var tokenLifetime = TokenLifetime()

    /// The node-wide limit on the bytes of requests that are incomplete or on their way to a shard.
    public var requestBudgetBytes = 1 << 30

    /// The node-wide limit on the bytes of responses that wait for their clients.
    public var responseBudgetBytes = 1 << 30

    /// The node's pools, which lower those limits while other uses need the memory.
    public var pools = MemoryPools()

    /// The connections that are divided among tenants, if there are several.
    public var tenantConnectionsMax = Limits.connectionsMax

    /// The PBKDF2 iterations for new passwords.
    public var passwordIterations = SCRAMCredential.iterationsByDefault

    /// What each gRPC connection allows its client.
    public var http2 = HTTP2Settings()

    /// Whether the JSON gateway is on.
    public var servesGateway = true

    /// Whether other nodes can connect to this one; if not, members cannot be added.
    public var hasPeerListener = true

    /// Chooses the ID of an added member from its peer URLs; by default the ID is random.
    public var chooseMemberID: (@Sendable ([String]) -> NodeID)?

    /// Serves `CollectReports`; without it the response lists no members.
    public var reportCollector: ReportCollector?

    /// Without it, a removal assumes that no member has objects of its own.
    public var storeInspector: StoreInspector?

    public init() { http2.concurrentStreams = Limits.streamsPerConnectionMax }

    /// The response bytes that a call may have on their way to, or waiting on, another shard.
    var remoteWindowBytes: Int { http2.streamWritableBytes }

    /// How long a forwarded call waits for a holder, and a link for its peer: six election timeouts.
    var forwardingTimeoutNanoseconds: UInt64 { 2 * leaderlessNanoseconds }

    /// How long a holder may take to accept a link before the next is tried: one election timeout.
    var connectTimeoutNanoseconds: UInt64 { leaderlessNanoseconds / 3 }

    /// The streams of one connection that the node's memory allows.
    var streamCapacity: Int {
        min(
            max(responseBudgetBytes / Limits.callBytes, Limits.streamsPerConnectionMin),
            Limits.streamsPerConnectionMax
        )
    }

    /// `http2` within that capacity, for a client that may cancel all its streams at once.
    var connectionSettings: HTTP2Settings {
        var settings = http2
        settings.concurrentStreams = min(http2.concurrentStreams, streamCapacity)
        settings.resets = FloodBudget(
            burst: max(http2.resets.burst, settings.concurrentStreams),
            perSecond: http2.resets.perSecond
        )
        return settings
    }

    /// Applies `--max-concurrent-streams`; as in gRPC, zero sets no limit.
    public mutating func limitStreams(to count: Int) {
        if count > 0 { http2.concurrentStreams = count }
    }

    /// Lengthens the timeouts that must outlast an election, by etcd's rules.
    public mutating func allow(electionMilliseconds: Int) {
        leaderlessNanoseconds = max(
            leaderlessNanoseconds,
            3 * UInt64(electionMilliseconds) * 1_000_000
        )
        let seconds = (3 * electionMilliseconds / 2 + 999) / 1_000
        leaseSecondsMin = max(leaseSecondsMin, Int64(seconds))
    }
}
