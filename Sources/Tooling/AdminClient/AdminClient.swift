internal import MartletClientCore
internal import MartletResilience
internal import NIOHTTP1
internal import NIOSSL

/// A client of the admin API that fails over between a cluster's nodes.
///
/// It stays with one node for as long as that responds, so it reads its own changes. A failed request
/// is sent to the next node if it is idempotent or was not sent. Otherwise the call fails with an error
/// whose `isOutcomeUnknown` is true.
///
/// A client holds connections: use `with(_:_:)`, or call `shutdown()`.
public actor AdminClient {
    private static let longRequestTimeoutMin = Duration.seconds(600)
    private static let retryPauseMax = Duration.seconds(1)

    private let configuration: Configuration
    private let transport: AdminTransport
    private let clusterCheck = SingleClusterCheck()

    /// The index of the endpoint that the next request is sent to first.
    private var current = 0

    /// The nodes that have responded, and whether each needs the credentials.
    private var needsCredentials: [Endpoint: Bool] = [:]
    private var knownSession: AdminSession?

    public init(_ configuration: Configuration) {
        precondition(!configuration.endpoints.isEmpty, "an admin client needs an endpoint")
        self.configuration = configuration
        transport = AdminTransport(configuration)
    }

    /// Runs `body` with a client, and shuts that down afterwards.
    public static func with<Value>(
        _ configuration: Configuration,
        _ body: (AdminClient) async throws -> Value
    ) async throws -> Value {
        let client = AdminClient(configuration)
        do {
            let value = try await body(client)
            await client.shutdown()
            return value
        } catch {
            await client.shutdown()
            throw error
        }
    }

    /// Closes the connections; calls fail afterwards.
    public func shutdown() async { await transport.shutdown() }

    /// Returns who the caller is, which is asked only once.
    public func session() async throws(AdminError) -> AdminSession {
        if let knownSession { return knownSession }
        let state: SessionState = try await call(AdminRequest(.GET, "session"))
        guard let tenant = state.tenant else {
            throw .rejected(
                state.state == "disabled" ? .notSecured : .unauthenticated,
                message: state.message ?? "the login was not accepted"
            )
        }
        let session = AdminSession(
            user: state.user,
            tenant: tenant,
            clusterAdmin: state.clusterAdmin == true,
            tenantAdmin: state.tenantAdmin == true,
            node: state.node ?? "",
            version: state.version ?? ""
        )
        knownSession = session
        return session
    }

    func call<Value: Decodable>(_ request: AdminRequest) async throws(AdminError) -> Value {
        try await send(request).decode()
    }

    /// Returns a successful response, trying each endpoint once and then again until `retryPeriod` ends.
    @discardableResult
    func send(_ request: AdminRequest) async throws(AdminError) -> AdminResponse {
        func mayRepeat(after error: AdminError) -> Bool {
            error.isTransient && (request.isIdempotent || !error.isOutcomeUnknown)
        }
        let backoff = Backoff.exponential(
            initial: .milliseconds(50),
            maximum: Self.retryPauseMax,
            jitter: 0
        )
        do throws(AdminError) {
            return try await Retry.run(
                for: configuration.retryPeriod,
                backoff: backoff,
                while: mayRepeat
            ) { () throws(AdminError) in
                try await sendToAnyNode(request)
            }
        } catch {
            throw Task.isCancelled && mayRepeat(after: error) ? .cancelled : error
        }
    }

    private func sendToAnyNode(_ request: AdminRequest) async throws(AdminError) -> AdminResponse {
        let (endpoints, first) = (configuration.endpoints, current)
        var unreachable: [ConnectionFailure] = []
        var failure: AdminError?
        for index in endpoints.indices.map({ (first + $0) % endpoints.count }) {
            var isSent = false
            do throws(AdminError) {
                let credentials = try await credentials(for: endpoints[index])
                if request.needsSafeDefaults {
                    try await requireSafeDefaults(at: endpoints[index], as: credentials)
                }
                (current, isSent) = (index, true)
                return try await exchange(request, with: endpoints[index], as: credentials)
            } catch {
                if case .unreachable(let failures) = error {
                    if case .otherCluster? = failures.first?.reason { throw error }
                    unreachable += failures
                } else {
                    // Another node would give the same verdict, and has no more quota to offer.
                    guard error.isTransient, error.code != .throttled else { throw error }
                    if failure?.code != .outcomeUnknown { failure = error }
                }
                current = (index + 1) % endpoints.count
                if isSent, error.isOutcomeUnknown, !request.isIdempotent { throw error }
            }
        }
        throw failure ?? .unreachable(unreachable)
    }

    /// Asks each time, because a node may have been rolled back, or replaced at its address.
    private func requireSafeDefaults(
        at node: Endpoint,
        as credentials: Credentials?
    ) async throws(AdminError) {
        let request = AdminRequest(.GET, "session")
        let state: SessionState = try await exchange(request, with: node, as: credentials).decode()
        guard let old = OutdatedNode(name: state.node ?? "", version: state.version ?? "") else {
            return
        }
        throw .rejected(
            .conflict,
            message: "\(old.failure): \(OutdatedNode.cause); \(OutdatedNode.fix)"
        )
    }

    /// Sends a request to one node, without failover.
    func send(_ request: AdminRequest, to node: Endpoint) async throws(AdminError) -> AdminResponse
    {
        try await exchange(request, with: node, as: credentials(for: node))
    }

    private func exchange(
        _ request: AdminRequest,
        with node: Endpoint,
        as credentials: Credentials?
    ) async throws(AdminError) -> AdminResponse {
        let timeout = max(
            configuration.requestTimeout,
            request.isLong ? Self.longRequestTimeoutMin : .zero
        )
        switch await transport.send(request, to: node, as: credentials, timeout: timeout) {
        case .success(let response):
            try response.check(isChange: request.isChange)
            return response
        case .failure(let failure):
            needsCredentials[node] = nil
            guard !Task.isCancelled else { throw .cancelled }
            throw failure.mayBeSent
                ? .connectionLost(node) : .unreachable([ConnectionFailure(node, failure.reason)])
        }
    }

    private func verifyCluster() async throws(AdminError) {
        guard configuration.endpoints.count > 1 else { return }
        let tls = configuration.tls.flatMap { try? NIOSSLContext(configuration: $0) }
        do throws(ConnectionFailure) {
            try await clusterCheck.verify(configuration.endpoints, ClientAccess(tls: tls))
        } catch {
            throw .unreachable([error])
        }
    }

    /// Asks a node without credentials first, so that they are sent only if they are needed and safe.
    private func credentials(for node: Endpoint) async throws(AdminError) -> Credentials? {
        if let isNeeded = needsCredentials[node] {
            return isNeeded ? configuration.credentials : nil
        }
        let result = await transport.send(
            AdminRequest(.GET, "session"),
            to: node,
            as: nil,
            timeout: configuration.connectTimeout
        )
        let state: SessionState
        switch result {
        case .success(let response):
            try response.check()
            state = try response.decode()
        case .failure(let failure):
            guard !Task.isCancelled else { throw .cancelled }
            throw .unreachable([ConnectionFailure(node, failure.reason)])
        }
        try await verifyCluster()
        guard ["login_required", "authenticated"].contains(state.state) else {
            // `disabled` ends when the cluster is secured, so that answer is not kept.
            if state.state == "anonymous" { needsCredentials[node] = false }
            return nil
        }
        guard !state.loginMethods.isEmpty else { throw .credentialsNeedTLS(node) }
        guard configuration.credentials != nil || state.state == "authenticated" else {
            throw .loginRequired(node)
        }
        needsCredentials[node] = true
        return configuration.credentials
    }
}

/// The caller's identity, and the node that was asked for it.
public struct AdminSession: Sendable, Equatable {
    /// Without the tenant's prefix; nil for an anonymous caller.
    public let user: String?
    public let tenant: String
    public let clusterAdmin: Bool
    public let tenantAdmin: Bool
    public let node: String
    public let version: String
}

/// The response to `GET /api/v1/session`.
private struct SessionState: Decodable {
    let state: String
    let loginMethods: [String]
    let message: String?
    let user: String?
    let tenant: String?
    let clusterAdmin: Bool?
    let tenantAdmin: Bool?
    let node: String?
    let version: String?
}
