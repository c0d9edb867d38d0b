internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams
internal import Synchronization

/// The services that all handlers and components of one shard's front share.
///
/// The front owns it and outlives all its pending closures, so those may refer to it as `unowned`.
final class HandlerContext {
    let environment: FrontContext
    let shard: Shard
    let shared: KafkaNodeState
    let router: ShardRouter
    let sessions: SessionRegistry
    var buffers: SessionBuffers { sessions.buffers }
    let metadata: MetadataCache
    let deferred = DeferredRequests()
    private let catalogs = VisibleCatalogs()
    var counters = KafkaCounters()
    var apiCounters = APICounters()
    var shareCounters = ShareCounters()
    var traffic = TrafficTable()

    /// The bytes of disk reads that this shard's share groups keep.
    let shareCache: SharedBudget
    private(set) var isShuttingDown = false

    /// The time of the latest tick.
    private(set) var now: Instant

    private(set) lazy var coordinators = CoordinatorService(shard: shard, host: self)

    private(set) lazy var elections = FirstElections(context: self)

    /// Serves share groups in this shard's partitions.
    private(set) lazy var shares = SharePartitionLeader(context: self)

    /// Nil on a node without an object store.
    private(set) lazy var tiering = makeTieringService()

    /// The completions of pending proposals and reads, by their waiter's request number.
    private var completions: [UInt64: (CompletionResult) -> Void] = [:]
    private var lastWaiter: UInt64 = 0
    private var publishedVersion: UInt64 = 0

    init(_ environment: FrontContext, shared: KafkaNodeState) {
        self.environment = environment
        self.shared = shared
        shard = environment.shard
        now = environment.clock.now
        router = ShardRouter(environment.routes, shard: shard)
        shareCache = SharedBudget(
            limit: shared.settings.shareCacheBytesMax / router.shardCount,
            in: shared.settings.pools.caches
        )
        sessions = SessionRegistry(shared: shared, router: router)
        metadata = MetadataCache(shard: shard, defaults: shared.settings)
    }

    var isHome: Bool { router.shard == .home }

    var quotas: QuotaEnforcer { environment.quotas }

    var pipeline: RequestPipeline { environment.pipeline }

    var tracer: CallTracer { CallTracer(context: self) }

    /// Whether the listener or the cluster rejects anonymous requests.
    func requiresLogin(on listener: KafkaListener) -> Bool {
        listener.requiresPassword || quotas.tenancy.requiresAuthentication
    }

    /// The topics that a member of one of the caller's groups can subscribe to.
    func catalog(for call: Call) -> TopicCatalog {
        catalogs.restrict(coordinators.catalog(of: call.scope.tenant.name), to: call.scope)
    }

    func advance(to now: Instant) {
        self.now = max(self.now, now)
        traffic.tick(shard)
        deferred.runReady(at: self.now)
        elections.poll()
    }

    func nanoseconds(since start: Instant) -> UInt64 {
        max(start, environment.clock.now).number - start.number
    }

    func beginShutdown() { isShuttingDown = true }

    /// Passes the result of a proposal or read to the closure of its waiter.
    func complete(_ completion: Completion) {
        completions.removeValue(forKey: completion.waiter.request)?(completion.result)
    }

    /// Calls `completion` once this shard's metadata has every committed change, or with false on failure.
    func syncMetadata(_ completion: @escaping (_ isCurrent: Bool) -> Void) {
        shard.read(.control, for: waiter { completion($0.isReadable) })
    }

    /// On the home shard, makes its metadata version visible to ``catchUpWithHome(_:)``.
    func publishMetadataVersion() {
        guard router.shardCount > 1, isHome, shard.metadataVersion != publishedVersion else {
            return
        }
        publishedVersion = shard.metadataVersion
        shared.metadataVersion.store(publishedVersion, ordering: .sequentiallyConsistent)
    }

    /// Calls `completion` once this shard's metadata is as recent as the home shard's; usually at once.
    func catchUpWithHome(_ completion: @escaping () -> Void) {
        let version = shared.metadataVersion.load(ordering: .sequentiallyConsistent)
        guard !isHome, shard.metadataVersion < version else { return completion() }
        syncMetadata { _ in completion() }
    }

    /// Encodes a response here and queues it on the connection's shard.
    ///
    /// `files` are the regions for which the response's records contain placeholders, in order. A typed
    /// request gets the value; the writer then only finds its size and its first error.
    func reply(_ response: some KafkaMessage, to call: Call, files: [FileBytes] = []) {
        guard !call.client.isClosed else { return tracer.end(call, nil, response: response) }
        var writer = KafkaWriter()
        if call.throttleMilliseconds > 0, var throttled = response as? any ThrottledResponse {
            throttled.throttleTimeMs = call.throttleMilliseconds
            writer.response(throttled, correlationID: call.correlation, version: call.version)
        } else {
            writer.response(response, correlationID: call.correlation, version: call.version)
        }
        apiCounters.count(writer.firstError, of: call.api)
        guard !writer.isOverfull else { return disconnect(call) }
        tracer.end(call, writer.firstError, response: response)
        precondition(!call.isTyped || files.isEmpty, "a typed response has placeholders")
        let reply =
            call.isTyped
            ? Reply(TypedReply(response, to: call), byteCount: writer.count)
            : Reply(pieces: writer.take(), files: files)
        guard call.api.isAudited else { return finish(call, with: reply) }
        pipeline.awaitAudit { [unowned self] in finish(call, with: reply) }
    }

    /// Ends the connection without a response to `call`, after the responses to earlier requests.
    func disconnect(_ call: Call) {
        tracer.end(call, nil)
        finish(call, with: nil, closing: true)
    }

    /// Completes a request with an encoded response, or with none.
    func finish(_ call: Call, with reply: Reply?, closing: Bool = false) {
        guard call.client.shard == router.shard else {
            return router.send(to: call.client.shard) {
                $0.context.finish(call, with: reply, closing: closing)
            }
        }
        guard let session = sessions[call.client] else { return }
        apiCounters.observe(call.api, nanoseconds: nanoseconds(since: call.startedAt))
        session.complete(call.request, with: reply)
        if closing { session.close(after: call.request) }
    }
}

extension HandlerContext: CoordinatorHost {
    var wallTime: Int64 { environment.wallClock.milliseconds }
    var nextConnectionID: UInt64 { shared.nextConnectionID }
    var groupSettings: GroupSettings { metadata.groupSettings }
    var transactionSettings: TransactionSettings { metadata.transactionSettings }

    func requestTurn() { environment.host.requestTurn() }

    func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
        lastWaiter += 1
        completions[lastWaiter] = completion
        requestTurn()
        return .ofStreams(0, request: lastWaiter)
    }

    func call<Value: Sendable>(
        _ shard: ShardID,
        _ work: @escaping CoordinatorService.Work<Value>,
        completion: @escaping (Value) -> Void
    ) {
        router.call(shard, { work($0.context.coordinators, $1) }, completion: completion)
    }

    func group(of partition: TopicPartition) -> GroupID? {
        metadata.topics[coordinatorKey: partition.topic]?.groupID(of: partition.partition)
    }

    func write(
        _ marker: TransactionMarker,
        to partitions: [TopicPartition],
        completion: @escaping ([KafkaErrorCode]) -> Void
    ) {
        let writes = partitions.map { MarkerWrite(marker: marker, group: group(of: $0)) }
        MarkerWriter(context: self).write(writes, completion: completion)
    }
}

extension CompletionResult {
    var isReadable: Bool { if case .readable = self { true } else { false } }
}

/// A type that serves a family of Kafka APIs or is a component of one.
protocol RequestHandler {
    var context: HandlerContext { get }
}

extension RequestHandler {
    var shard: Shard { context.shard }
    var node: NodeID { context.shard.node }
    var now: Instant { context.now }
    var random: any RandomSource { context.environment.random }
    var settings: KafkaFrontSettings { context.shared.settings }

    /// The topics of all tenants; a client's request uses ``authorizer(_:)`` instead.
    var allTopics: TopicIndex { context.metadata.topics }
    var brokers: BrokerIndex { context.metadata.brokers }
    var clusterSettings: ClusterSettings { context.metadata.clusterSettings }
    var coordinators: CoordinatorService { context.coordinators }

    /// The number of members that can receive new replicas.
    var voterCount: Int { shard.metadata?.stayingVoters.count ?? 1 }

    func reply(_ response: some KafkaMessage, to call: Call) { context.reply(response, to: call) }
}
