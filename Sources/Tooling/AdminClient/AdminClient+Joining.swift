public import MartletClientCore
internal import MartletResilience
internal import NIOHTTP1
public import NIOSSL

// Join tokens, which need a cluster admin.
extension AdminClient {
    public func createJoinToken(
        lifetimeMilliseconds: Int64,
        uses: Int
    ) async throws(AdminError) -> JoinTokenSummary {
        let body = ["ttl_ms": lifetimeMilliseconds, "uses": Int64(uses)]
        return try await call(AdminRequest(.POST, "join-tokens").with(body))
    }

    /// The tokens that have not expired, which always fit on one page.
    public func joinTokens() async throws(AdminError) -> [JoinTokenSummary] {
        struct Page: Decodable { let items: [JoinTokenSummary] }
        let page: Page = try await call(AdminRequest(.GET, "join-tokens"))
        return page.items
    }

    public func deleteJoinToken(_ id: String) async throws(AdminError) {
        try await send(AdminRequest(.DELETE, "join-tokens", id))
    }
}

public struct JoinTokenSummary: Decodable, Sendable {
    public let id: String
    public let expiresMs: Int64
    public let usesLeft: Int

    /// The token, and the address to join at; only its creator gets them.
    public let token: String?
    public let address: String?
}

/// The requests that a machine without a login sends to one node's admin API.
public struct JoinClient: Sendable {
    public struct Offer: Decodable, Sendable {
        public let clientCa: String
        public let timeMs: Int64
    }

    /// The CAs in PEM, and the members' peer addresses.
    public struct Grant: Decodable, Sendable {
        public let peerCa: String
        public let peerKey: String
        public let clientCa: String
        public let clientKey: String
        public let peers: [String]
    }

    private static let timeout = Duration.seconds(30)

    private let configuration: AdminClient.Configuration

    public init(_ node: Endpoint, tls: TLSConfiguration) {
        configuration = AdminClient.Configuration(endpoints: [node], tls: tls)
    }

    public func offer() async throws(AdminError) -> Offer {
        try await call(AdminRequest(.GET, "join"), for: .zero)
    }

    /// Redeems a token; the same `claim` makes a repetition harmless, so it keeps trying for `period`.
    public func join(
        token: String,
        claim: String,
        name: String,
        peer: String,
        for period: Duration
    ) async throws(AdminError) -> Grant {
        let body = ["token": token, "claim": claim, "name": name, "peer": peer]
        return try await call(AdminRequest(.POST, "join").with(body), for: period)
    }

    /// Whether the node has caught up with a cluster that requires logins.
    public func servesLogins() async -> Bool {
        struct Session: Decodable { let state: String }
        let session: Session? = try? await call(AdminRequest(.GET, "session"), for: .zero)
        return session?.state == "login_required"
    }

    private func call<Value: Decodable>(
        _ request: AdminRequest,
        for period: Duration
    ) async throws(AdminError) -> Value {
        try await Retry.run(
            for: period,
            backoff: .constant(.milliseconds(500)),
            while: { (error: AdminError) in error.isTransient }
        ) { () throws(AdminError) in
            try await send(request)
        }.decode()
    }

    private func send(_ request: AdminRequest) async throws(AdminError) -> AdminResponse {
        let (node, transport) = (configuration.endpoints[0], AdminTransport(configuration))
        let result = await transport.send(request, to: node, as: nil, timeout: Self.timeout)
        await transport.shutdown()
        switch result {
        case .success(let response):
            try response.check()
            return response
        case .failure(let failure):
            throw .unreachable([ConnectionFailure(node, failure.reason)])
        }
    }
}
