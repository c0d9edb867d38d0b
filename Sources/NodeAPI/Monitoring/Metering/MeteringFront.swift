internal import MartletController
internal import MartletEnvironment
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// Writes the audit and usage topics; it has no clients of its own.
///
///     every shard's counters ┐
///     the node's AuditQueue ─┴ RecordWriter (home shard) → peer note → LogAppender (the leader's shard)
///
/// It takes time only from its `FrontContext`, so it is deterministic.
public final class MeteringFront: ProtocolFront {
    public static let defaultUsageIntervalNanoseconds: UInt64 = 15_000_000_000

    /// Distinguishes this front's requests to the shard from those of the etcd front.
    private static let waiterClient: UInt32 = 1 << 16

    private let context: FrontContext
    private let shared: MeteringNodeState
    private let router: Router<MeteringFront>

    /// Only the home shard has one.
    private let writer: RecordWriter?
    private var appenders: [SystemLog: LogAppender] = [:]
    private var isShuttingDown = false

    /// This shard's replies that wait for the audit log.
    private var replies = ReplyTable<() -> Void>()

    /// The minute to which the shard's usage counters belong, and when they are taken next.
    private var minute: Int64
    private var nextCollection = Instant.zero

    /// Returns the factory for the fronts of one node.
    public static func factory(
        nodeName: String,
        usageIntervalNanoseconds: UInt64? = nil,
        services: ServiceMeter? = nil,
        log: Log = .silent
    ) -> FrontFactory {
        let shared = MeteringNodeState(services: services)
        let interval = usageIntervalNanoseconds ?? defaultUsageIntervalNanoseconds
        return {
            MeteringFront($0, shared: shared, node: nodeName, usageInterval: interval, log: log)
        }
    }

    init(
        _ context: FrontContext,
        shared: MeteringNodeState,
        node: String,
        usageInterval: UInt64,
        log: Log
    ) {
        self.context = context
        self.shared = shared
        router = Router(context.routes)
        minute = UsageRecord.minute(of: context.wallClock.milliseconds)
        writer =
            router.shard == .home
            ? RecordWriter(
                context: context,
                shared: shared,
                node: node,
                usageInterval: usageInterval,
                log: log
            )
            : nil
        for log in SystemLog.allCases {
            let waiter = Waiter(client: Self.waiterClient, request: UInt64(log.rawValue))
            appenders[log] = LogAppender(log, context: context, waiter: waiter) {
                [router] id, node in
                router.send(to: .home) { $0.send(.acknowledge(log, id), to: node) }
            }
        }
        router.attach(self)
        context.peers.handle(MeteringMessage.self, receive)
        context.pipeline.auditBarrier = { [weak self] in self?.awaitAudit($0) }
    }

    /// Makes a graceful shutdown wait for the node's unwritten records, as if they were a connection.
    public var connectionCount: Int {
        guard isShuttingDown, let image = context.shard.metadata, SystemLog.isEnabled(in: image)
        else { return 0 }
        return context.audit.count > 0 || shared.hasUnwrittenRecords ? 1 : 0
    }

    /// On the home shard, the events that wait for an unavailable audit log, and all that were dropped.
    public var auditEventCounts: (stalled: Int, dropped: UInt64) {
        (writer?.stalledEventCount ?? 0, writer?.droppedEventCount ?? 0)
    }

    public func advance(to now: Instant) {
        let current = UsageRecord.minute(of: context.wallClock.milliseconds)
        if now >= nextCollection || current != minute || isShuttingDown {
            shared.add(context.quotas.takeUsage().map { (minute, $0.tenant, $0.usage) })
            (minute, nextCollection) = (current, now + MeteringLimits.usageCollectionNanoseconds)
        }
        write(at: now)
    }

    public func deliver(_ effects: ShardEffects) {
        for completion in effects.completions where completion.waiter.client == Self.waiterClient {
            let log = SystemLog(rawValue: UInt8(truncatingIfNeeded: completion.waiter.request))
            log.flatMap { appenders[$0] }?.complete(completion.result)
        }
    }

    public func flush() {}

    public func beginShutdown() {
        isShuttingDown = true
        writer?.isFlushing = true
    }

    public func writeMetrics(into page: inout Exposition) {
        guard let writer else { return }
        page.write(.auditEventsPending, UInt64(writer.pendingCount(of: .audit)))
        page.write(.auditEventsDropped, writer.droppedEventCount)
        page.write(.usageRecordsPending, UInt64(writer.pendingCount(of: .usage)))
    }

    private func awaitAudit(_ completion: @escaping () -> Void) {
        let id = replies.add(completion)
        router.send(to: .home) { [shard = router.shard] home in
            home.writer?.hold { [unowned home] in home.router.send(to: shard) { $0.release(id) } }
            home.write(at: home.context.clock.now)
        }
    }

    /// The turn flushes the front that replies.
    private func release(_ id: UInt64) {
        replies.take(id)?()
        context.host.requestTurn()
    }

    private func write(at now: Instant) {
        guard let writer else { return }
        let deliveries = writer.poll(at: now)
        for (leader, message) in deliveries { send(message, to: leader) }
        if !deliveries.isEmpty { context.host.requestTurn() }
        for reply in writer.takeReplies(at: now) { reply() }
    }

    private func send(_ message: MeteringMessage, to node: NodeID) {
        guard node != context.shard.node else { return receive(message, from: node) }
        context.peers.send(message, to: node)
    }

    private func receive(_ message: MeteringMessage, from node: NodeID) {
        switch message {
        case .submit(let log, let submission):
            guard let group = context.shard.metadata.flatMap(log.group(in:)) else { return }
            router.send(to: context.shard.owner(of: group)) {
                $0.appenders[log]?.submit(submission, from: node)
            }
        case .acknowledge(let log, let id):
            writer?.acknowledge(id, in: log)
            write(at: context.clock.now)
        }
    }
}
