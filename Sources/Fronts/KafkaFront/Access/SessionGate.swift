internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// One connection's scope, its place in the connection quota, and the delay that quotas put on it.
///
/// Like Kafka, the front enforces a rate by not starting the connection's next request, and tells the client
/// the expected delay in `throttle_time_ms`.
struct SessionGate {
    private var cachedScope: CallerScope?
    private var permit: (identity: Identity, permit: QuotaPermit)?

    /// When the next request began to wait, and when to look at it again; nil if none waits.
    private var hold: (since: Instant, until: Instant)?

    mutating func scope(
        of identity: Identity,
        from host: String,
        requiresPassword: Bool,
        in context: HandlerContext
    ) -> CallerScope {
        if let scope = cachedScope, !context.pipeline.isOutdated(scope.login),
            scope.identity == identity, scope.identity.proof === identity.proof
        {
            return scope
        }
        var login = context.pipeline.status(
            of: identity,
            requiresPassword ? .always : .ifClusterRequires
        )
        // The SASL session has a lifetime of its own, after which the connection is anonymous (KIP-368).
        login.expiresAt = .max
        let scope = CallerScope(identity, login, from: host, in: context.quotas.tenancy)
        cachedScope = scope
        return scope
    }

    /// Counts the connection for its caller, unless that would exceed the caller's quota.
    mutating func claimConnection(for identity: Identity, _ pipeline: RequestPipeline) -> Bool {
        guard permit?.identity != identity else { return true }
        permit = nil
        permit = pipeline.acquire(.connection, for: identity).map { (identity, $0) }
        return permit != nil
    }

    mutating func releaseConnection() { permit = nil }

    func isHolding(at now: Instant) -> Bool { hold.map { now < $0.until } ?? false }

    /// Whether the connection's next request must wait; no quota holds one until its client times out.
    mutating func holds(
        _ request: InboundRequest,
        of scope: CallerScope,
        _ pipeline: RequestPipeline,
        at now: Instant
    ) -> Bool {
        let earlier = hold.take()
        guard var cost = RequestCost(of: request) else { return false }
        if request.api?.isAudited == true {
            cost.audit = .certain(isClusterAdmin: scope.permissions.isClusterAdmin)
        }
        let obstacle = pipeline.obstacle(
            for: scope.identity,
            cost,
            client: request.clientID,
            isFirstAttempt: earlier == nil
        )
        guard case .throttled(let delay) = obstacle else { return obstacle != nil }
        let since = earlier?.since ?? now
        guard now < since + Limits.throttleNanosecondsMax else { return false }
        hold = (since, now + min(delay, Limits.throttleRecheckNanoseconds))
        return true
    }
}

extension Call {
    /// For quotas, a missing client ID is the empty one.
    var quotaClient: ByteSlice { clientID ?? .empty }
}

extension QuotaEnforcer {
    /// The value of `throttle_time_ms` after a request has been charged.
    func throttleMilliseconds(
        of call: Call,
        _ priority: RequestPriority,
        _ transfer: Transfer
    ) -> Int32 {
        let nanoseconds = min(
            rateDelay(call.context.identity, client: call.quotaClient, priority, transfer),
            Limits.throttleNanosecondsMax
        )
        return Int32((nanoseconds + 999_999) / 1_000_000)
    }
}
