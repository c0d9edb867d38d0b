internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletHTTPFront
internal import MartletNodeClient
internal import MartletSessions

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
        if metering == .feature, !isRead {
            try caller.requireAuditRoom()
        } else if method != .get, metering != .heartbeat, caller.auditQueue.isOutrun(by: identity) {
            throw APIError.auditBacklog
        }
        let isLongPoll = method == .get && request["wait_ms"] != nil
        let isAdministration =
            audience == .operators && metering == .fronts && !isLongPoll
            && tenancy.requiresAuthentication && caller.permissions.isClusterAdmin
        let holder = isAdministration ? .admin : tenancy.holder(of: identity.tenant)
        request.exchange.attribute(to: holder)
        return try await limiter.run(for: caller, as: holder) {
            let permit = try await caller.node.withQuotas { quotas -> QuotaPermit? in
                guard !isAdministration else { return nil }
                let permit = try admit(identity, by: quotas)
                // Every instance of an application waits for changes, which must not lock out its other clients.
                return isLongPoll && audience == .applications ? nil : permit
            }
            defer { withExtendedLifetime(permit) {} }
            return try await respond(to: request, for: caller, handler)
        }
    }

    /// Returns the request's place in the connection quota.
    private func admit(
        _ identity: Identity,
        by quotas: QuotaEnforcer
    ) throws(APIError) -> QuotaPermit {
        guard let permit = quotas.acquire(.connection, for: identity) else {
            throw APIError(
                .throttled,
                "the quota of connections is used up: close some, or have it raised"
            )
        }
        let priority: RequestPriority = metering == .feature ? .interactive : .control
        guard quotas.delay(identity, priority, isRead ? .read : .none) == 0 else {
            quotas.noteThrottled(identity)
            throw APIError(.throttled, "too many requests")
        }
        // An anonymous caller has no service identity, so the etcd front counts the feature's calls.
        if metering != .fronts, !identity.isAnonymous { quotas.charge(identity, priority, .none) }
        return permit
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
                try await caller.node.withQuotas { $0.charge(identity, .control, .none) }
            }
            throw error
        }
        if method == .get { try await caller.confirm() }
        let byteCount = request.isHead ? 0 : response.body.contentLength ?? 0
        guard request.exchange.reserveResponse(byteCount, isOptional: isRead) else {
            throw APIError.outOfMemory
        }
        if metering == .feature, byteCount > 0 {
            try await caller.node.withQuotas { $0.charge(identity, readBytes: byteCount) }
        }
        return response
    }
}

extension APIError {
    static let auditBacklog = APIError(
        .throttled,
        "too many of your changes are waiting for the audit log: try again"
    )

    static let outOfMemory = APIError(
        .throttled,
        "too many large requests and unread responses are in progress: wait for some to finish"
    )
}
