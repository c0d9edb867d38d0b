internal import MartletController
public import MartletEnvironment
public import MartletFormats
public import MartletGroups
public import MartletModel

/// Samples one shard's requests, records their spans, and reports the slow ones.
///
/// A span goes to the node's queue as soon as it ends, on whichever shard that is, so a request that
/// crosses shards needs only its ``RequestTrace``.
public final class RequestTracer {
    /// Names that a client chooses are cut to this length.
    private static let textBytesMax = 256

    public let slowRequests: SlowRequestLog

    /// The duration from which a request is slow; `UInt64.max` if none is.
    public let slowNanoseconds: UInt64

    private let tracing: NodeTracing?
    private let shard: Shard
    private let clock: any Clock
    private let wallClock: any WallClock
    private var generator: SplitMix
    private var slowCount: UInt64 = 0
    private var rateLimitedCount: UInt64 = 0

    /// `tracing` is nil if tracing is off; `random` is then left untouched.
    public init(
        shard: Shard,
        tracing: NodeTracing?,
        slowRequests: SlowRequestLog,
        clock: any Clock,
        wallClock: any WallClock,
        random: any RandomSource
    ) {
        self.shard = shard
        self.tracing = tracing
        self.slowRequests = slowRequests
        self.clock = clock
        self.wallClock = wallClock
        slowNanoseconds = slowRequests.thresholdNanoseconds
        generator = SplitMix(state: tracing == nil ? 0 : random.next())
    }

    public var now: Instant { clock.now }

    /// Decides whether a request without a caller's span is sampled.
    public func begin(at start: Instant) -> RequestTrace {
        guard let tracing else { return .none }
        let low = generator.next()
        guard tracing.sampler.samples(randomBits: low), admits(tracing, false, at: start) else {
            return .none
        }
        let id = TraceID(high: generator.nextNonzero(), low: low)
        let span = ServerSpan(trace: id, state: .empty, id: makeSpanID(), parent: nil, start: start)
        return RequestTrace(id: id, span: span)
    }

    /// Decides whether a request is sampled; `state` returns its `tracestate` header if that is needed.
    public func begin(
        at start: Instant,
        parent: TraceParent?,
        state: () -> ByteSlice?
    ) -> RequestTrace {
        guard let parent else { return begin(at: start) }
        guard let tracing, tracing.sampler.samples(parent), admits(tracing, true, at: start) else {
            return RequestTrace(id: parent.trace, span: nil)
        }
        let span = ServerSpan(
            trace: parent.trace,
            state: state().map { TraceState(parsing: $0) } ?? .empty,
            id: makeSpanID(),
            parent: parent.span,
            start: start
        )
        return RequestTrace(id: parent.trace, span: span)
    }

    public func makeSpanID() -> SpanID { SpanID(generator.nextNonzero()) }

    /// Records a child of the request's span that ends now, unless `end` says otherwise.
    public func record(
        _ name: String,
        of span: ServerSpan,
        from start: Instant,
        to end: Instant? = nil,
        kind: TraceSpan.Kind = .internal,
        id: SpanID? = nil,
        attributes: [SpanAttribute] = [],
        isError: Bool = false
    ) {
        tracing?.queue.add(
            TraceSpan(
                trace: span.trace,
                state: span.state,
                id: id ?? makeSpanID(),
                parent: span.id,
                name: name,
                kind: kind,
                start: start,
                end: max(start, end ?? clock.now),
                attributes: attributes,
                isError: isError
            )
        )
    }

    /// Records the replication, sync and apply of the command that was just proposed for `waiter`.
    public func recordStages(
        of waiter: Waiter,
        in group: GroupID,
        for span: ServerSpan,
        attributes: [SpanAttribute] = []
    ) {
        guard let replica = shard.engine.replicas[group] else { return }
        let raft = raftAttributes(of: group)
        shard.engine.proposals.timeStages(of: waiter, in: replica, clock: clock) {
            [weak self] stage in
            var attributes = stage.kind == .replication ? attributes + raft : attributes
            if stage.kind == .replication, let index = stage.index {
                attributes.append(.integer("martlet.raft.index", Int64(clamping: index.number)))
            }
            self?.record(
                stage.kind.spanName,
                of: span,
                from: stage.start,
                to: stage.end,
                attributes: attributes,
                isError: !stage.isComplete
            )
        }
    }

    /// The group, this node's role in it and its leader.
    public func raftAttributes(of group: GroupID) -> [SpanAttribute] {
        var attributes = [
            SpanAttribute.integer("martlet.raft.group", Int64(clamping: group.number))
        ]
        guard let replica = shard.engine.replicas[group] else { return attributes }
        attributes.append(.text("martlet.raft.role", replica.isLeader ? "leader" : "follower"))
        if let leader = replica.leaderNode {
            attributes.append(.text("martlet.raft.leader", leader.hex))
        }
        return attributes
    }

    /// Ends a request that is sampled or slow; `summary` is called only if something is recorded.
    ///
    /// `slowNanoseconds` is the request's duration if that makes it slow, and otherwise nil.
    public func end(_ trace: RequestTrace, slowNanoseconds: UInt64?, summary: () -> RequestSummary)
    {
        let now = clock.now
        if slowNanoseconds != nil { slowCount += 1 }
        let isLogged = slowNanoseconds != nil && slowRequests.admitsSlowRequest(at: now)
        let span = trace.span?.end() == true ? trace.span : nil
        guard isLogged || span != nil else { return }
        var summary = summary()
        summary.resource = Self.bounded(summary.resource)
        summary.identity.user = summary.identity.user.map(Self.bounded)
        if let span { record(span, summary, endingAt: max(span.start, now)) }
        if isLogged, let slowNanoseconds {
            slowRequests.record(entry(summary, trace, slowNanoseconds), host: summary.host)
        } else if let span, summary.isServerError, slowNanoseconds == nil {
            let nanoseconds = max(span.start, now).number - span.start.number
            slowRequests.recordFailure(
                entry(summary, trace, nanoseconds),
                host: summary.host,
                at: now
            )
        }
    }

    /// Cuts a name that a client has chosen to the length that spans and logs allow.
    public static func bounded(_ text: String) -> String {
        guard text.utf8.count > textBytesMax else { return text }
        return String(decoding: text.utf8.prefix(textBytesMax), as: UTF8.self) + "..."
    }

    public func writeMetrics(into page: inout Exposition) {
        page.write(.slowRequests, slowCount)
        page.write(.tracesRateLimited, rateLimitedCount)
        guard shard.id == .home else { return }
        let counts = tracing?.queue.counts ?? SpanQueue.Counts()
        page.write(.spansQueued, UInt64(counts.queued))
        page.write(.spansExported, counts.exported)
        page.write(.spansDropped) {
            $0.add(Exposition.labels([("reason", "queue_full")]), counts.overflowed)
            $0.add(Exposition.labels([("reason", "export_failed")]), counts.failed)
        }
    }

    private func admits(_ tracing: NodeTracing, _ hasParent: Bool, at now: Instant) -> Bool {
        if tracing.admitsRequest(hasParent: hasParent, at: now) { return true }
        rateLimitedCount &+= 1
        return false
    }

    private func record(_ span: ServerSpan, _ summary: RequestSummary, endingAt end: Instant) {
        var attributes = summary.attributes
        attributes.reserveCapacity(attributes.count + 6)
        attributes.append(.text("rpc.method", summary.method))
        attributes.append(.text("rpc.status_code", summary.status))
        attributes.append(.text("martlet.tenant", tenantName(summary.identity.tenant)))
        if let user = summary.identity.user { attributes.append(.text("user.name", user)) }
        if !summary.host.isEmpty { attributes.append(.text("client.address", summary.host)) }
        if summary.isServerError { attributes.append(.text("error.type", summary.status)) }
        tracing?.queue.add(
            TraceSpan(
                trace: span.trace,
                state: span.state,
                id: span.id,
                parent: span.parent,
                name: summary.method,
                kind: .server,
                start: span.start,
                end: end,
                attributes: attributes,
                isError: summary.isServerError
            )
        )
    }

    private func entry(
        _ summary: RequestSummary,
        _ trace: RequestTrace,
        _ nanoseconds: UInt64
    ) -> SlowRequest {
        SlowRequest(
            time: wallClock.milliseconds,
            protocol: summary.api.rawValue,
            method: summary.method,
            tenant: tenantName(summary.identity.tenant),
            user: summary.identity.user,
            resource: summary.resource,
            durationMilliseconds: nanoseconds / 1_000_000,
            status: summary.status,
            traceID: trace.id?.description
        )
    }

    private func tenantName(_ tenant: TenantID) -> String {
        tenant == .default
            ? TenantName.ofDefault : shard.metadata?.tenancy[tenant]?.name ?? "(deleted)"
    }
}

extension CommandStage.Kind {
    fileprivate var spanName: String {
        switch self {
        case .replication: "replication"
        case .sync: "sync"
        case .apply: "apply"
        }
    }
}

/// SplitMix64; IDs must be unique but need not be secret, and the kernel's generator costs a system call.
private struct SplitMix {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        var bits = (state ^ (state >> 30)) &* 0xbf58_476d_1ce4_e5b9
        bits = (bits ^ (bits >> 27)) &* 0x94d0_49bb_1331_11eb
        return bits ^ (bits >> 31)
    }

    mutating func nextNonzero() -> UInt64 { max(1, next()) }
}
