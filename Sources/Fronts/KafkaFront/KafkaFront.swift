internal import MartletController
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime
public import MartletOperations

/// The Kafka protocol on one shard.
///
/// A node has one front per shard, and a connection can live on any of them. The front only owns the
/// stateful components and passes the shard's events to them:
///
///     KafkaSession ┬ CallerSession → RequestDispatcher ┬ login and ApiVersions: on the session's shard
///     BrokerLinks ─┘                                   ├ partitions and coordinators: by owning shard
///                                                      └ metadata and admin requests: on the home shard
///
/// It holds no durable state, and takes time and randomness only from its `FrontContext`.
public final class KafkaFront: ProtocolFront, StreamOperations {
    let context: HandlerContext

    // These serve the connections of this shard.
    let login: LoginHandler
    let fetches: FetchHandler
    let shareRequests: ShareRequestHandler

    // These serve the partitions of this shard, for connections on any shard.
    let appender: PartitionAppender
    let reader: PartitionReader
    private let retention: RetentionScheduler

    // These serve the features of this node and of others.
    private let links: BrokerLinks
    let tunnels: Tunnels

    /// Creates the front of one shard; all fronts of a node must get the same `shared`.
    public init(_ environment: FrontContext, shared: KafkaNodeState) {
        context = HandlerContext(environment, shared: shared)
        login = LoginHandler(context: context)
        fetches = FetchHandler(context: context)
        shareRequests = ShareRequestHandler(context: context)
        appender = PartitionAppender(context: context)
        reader = PartitionReader(context: context)
        retention = RetentionScheduler(context: context)
        links = BrokerLinks(context: context)
        tunnels = Tunnels(environment, router: context.router)
        context.router.attach(self)
        context.servePeers()
        environment.memoryGauges.add { [weak self] in self?.context.coordinators.memoryGauges ?? []
        }
        environment.blockedQueues.list = { [weak self] in self?.context.shares.blockedQueues ?? [] }
        if context.isHome { environment.memoryGauges.add { shared.memoryGauges } }
    }

    /// Returns the factory for the fronts of one node.
    public static func factory(
        settings: KafkaFrontSettings,
        tiering: TieringSettings? = nil,
        schemas: (any SchemaIDVerifier)? = nil,
        log: Log = .silent
    ) -> FrontFactory {
        let shared = KafkaNodeState(
            settings: settings,
            tiering: tiering,
            schemas: schemas,
            log: log
        )
        return { KafkaFront($0, shared: shared) }
    }

    public var connectionCount: Int { context.sessions.count }

    public func submit(_ request: BrokerRequest) {
        links.submit(request, on: featureListener, of: self)
    }

    public func release(_ scope: BrokerScope) { links.release(scope) }

    public func topicHost(for caller: InternalCaller) -> (any TopicHost)? {
        caller.identity.isAnonymous && featureListener.requiresPassword ? nil : context.topicHost
    }

    /// A node without a listener borrows another's name.
    ///
    /// It cannot see whether that one requires a password, and assumes so if the cluster has users.
    private var featureListener: KafkaListener {
        if let listener = context.shared.settings.featureListener { return listener }
        let image = context.shard.metadata ?? MetadataImage()
        let name = image.nodes.lazy.compactMap { $0.advertisedKafkaEndpoints.first?.name }.first
        return KafkaListener(
            name: name ?? "",
            isEncrypted: true,
            requiresPassword: !image.users.users.isEmpty
        )
    }

    public func advance(to now: Instant) {
        context.advance(to: now)
        fetches.tick()
        shareRequests.fetcher.tick()
        context.shares.tick()
        context.coordinators.tick()
        retention.tick()
        context.tiering?.tick()
        appender.tick()
        login.tick()
        context.sessions.tick(at: now)
        links.tick()
        tunnels.tick()
        flush()
    }

    public func deliver(_ effects: ShardEffects) {
        context.publishMetadataVersion()
        login.closeRevokedSessions()
        for completion in effects.streamCompletions { context.complete(completion) }
        reader.notifySubscribers(of: effects.advancedGroups, dropped: effects.droppedGroups)
        context.shares.forget(effects.droppedGroups)
        retention.forget(effects.droppedGroups)
        context.elections.poll()
        wakeFetches(of: effects.advancedGroups)
        flush()
    }

    /// Wakes this shard's fetches that wait for partitions, of any shard, that have advanced.
    func wakeFetches(of groups: [GroupID]) {
        fetches.wake(groups)
        shareRequests.fetcher.wake(groups)
    }

    public func flush() {
        appender.publishCongestion()
        context.sessions.flushAll()
    }

    public func beginShutdown() {
        guard !context.isShuttingDown else { return }
        context.beginShutdown()
        links.closeRemote()
        fetches.expireAll()
        shareRequests.fetcher.cancelAll()
        for session in context.sessions.all { session.closeAfterResponses() }
        flush()
    }

    /// Closes all connections at once and drops their pending requests.
    ///
    /// Sessions retain their front, so a host that discards a running front must call this first.
    public func abortSessions() {
        links.closeRemote()
        for session in context.sessions.all { session.abort() }
    }

    public func writeMetrics(into page: inout Exposition) {
        let (counters, shard) = (context.counters, context.shard)
        page.write(.kafkaConnections, UInt64(connectionCount))
        page.write(.kafkaRequests, counters.requests)
        page.write(.kafkaBadRequests, counters.badRequests &+ context.peers.invalidCount)
        page.write(.kafkaEvictions, counters.evictions)
        page.write(.kafkaReceivedBytes, counters.receivedBytes)
        page.write(.kafkaSentBytes, counters.sentBytes)
        page.write(.kafkaLogins, counters.logins)
        page.write(.kafkaFailedLogins, counters.failedLogins)
        page.write(.producedBytes, counters.producedBytes)
        page.write(.schemaRejections, counters.schemaRejections)
        page.write(.fetchedBytes, counters.fetchedBytes)
        page.write(.fetchesWaiting, UInt64(fetches.waitingCount))
        page.write(.fetchSessions, UInt64(fetches.sessionCache.count))
        page.write(.recordBytes, UInt64(max(0, counters.storedRecordBytes)))
        if context.isHome { page.write(.recordMemory, UInt64(max(0, shard.recordBytes))) }
        page.write(.recordAppendsDeclined, shard.counters.appendsDeclined)
        page.write(.recordReads, shard.counters.recordReads)
        page.write(.recordReadBytes, shard.counters.recordBytesRead)
        context.tiering?.writeMetrics(into: &page)
        context.shareCounters.write(sessionCount: shareRequests.sessionCount, into: &page)
        context.apiCounters.write(into: &page)
    }

    public var traffic: TrafficTable { context.traffic }
}
