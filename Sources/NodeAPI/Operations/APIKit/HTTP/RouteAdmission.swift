internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletNodeRuntime

/// Applies the node's budgets and the caller's quotas to the requests of one route, and meters them.
struct RouteAdmission: Sendable {
    let method: HTTPRequest.Method
    let audience: RouteTable.Audience
    let metering: RouteTable.Metering
    let limiter: RequestLimiter

    /// Whether the response is what the caller wants, so that withholding it hides no change.
    ///
    /// A feature's POST evaluates, looks up, or registers idempotently.
    private var isRead: Bool { method == .get || method == .post && metering == .feature }

    func run(
        _ request: APIRequest,
        for caller: Caller,
        _ handler: RouteTable.Handler
    ) async throws -> Response {
        let (identity, tenancy) = (caller.identity, caller.metadata.tenancy)
        let isLongPoll = method == .get && request["wait_ms"] != nil
        let isAdministration =
            audience == .operators && metering == .fronts && !isLongPoll
            && tenancy.requiresAuthentication && caller.permissions.isClusterAdmin
        let holder = isAdministration ? .admin : tenancy.holder(of: identity.tenant)
        request.exchange.attribute(to: holder)
        return try await limiter.run(for: caller, as: holder) {
            var permit = try await caller.admit(
                cost(for: caller, isAdministration: isAdministration)
            )
            // Every instance of an application waits for changes, which must not lock out its other clients.
            if isLongPoll, audience == .applications { permit = nil }
            defer { withExtendedLifetime(permit) {} }
            return try await respond(to: request, for: caller, handler)
        }
    }

    private func cost(for caller: Caller, isAdministration: Bool) -> RequestCost {
        var cost = RequestCost(
            metering == .feature ? .interactive : .control,
            isRead ? .read : .none
        )
        if metering == .feature, !isRead {
            cost.audit = .certain(isClusterAdmin: caller.permissions.isClusterAdmin)
        } else if method != .get, metering != .heartbeat {
            cost.audit = .possible
        }
        // An anonymous caller has no service identity, so a feature's calls to its keyspace are counted.
        if metering == .fronts || caller.identity.isAnonymous { cost.billing = .indirect }
        if isAdministration { cost.billing = .exempt }
        return cost
    }

    private func respond(
        to request: APIRequest,
        for caller: Caller,
        _ handler: RouteTable.Handler
    ) async throws -> Response {
        let identity = caller.identity
        let response: Response
        do {
            response = try await handler(request, caller)
        } catch {
            // A front closes the session of a login that has ended, which must not look like an outage.
            if method == .get { try await caller.confirm() }
            // A malformed request reaches no front.
            if metering == .fronts, let code = (error as? APIError)?.code,
                [.invalidRequest, .tooLarge, .unsupportedMediaType].contains(code)
            {
                try await caller.node.withPipeline {
                    $0.charge(identity, requests: 1, as: .control)
                }
            }
            throw error
        }
        try await caller.awaitAudit()
        if method == .get { try await caller.confirm() }
        let byteCount = request.isHead ? 0 : response.body.contentLength ?? 0
        guard request.exchange.reserveResponse(byteCount, isOptional: isRead) else {
            throw APIError.outOfMemory
        }
        if metering == .feature, byteCount > 0 {
            try await caller.node.withPipeline { $0.charge(identity, readBytes: byteCount) }
        }
        return response
    }
}

extension APIError {
    static let outOfMemory = APIError(
        .throttled,
        "too many large requests and unread responses are in progress: wait for some to finish"
    )
}
