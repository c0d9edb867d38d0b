import MartletController
import MartletCryptography
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// Tokens, client certificates and the users of tenants.
@Suite(.shards(1, 3)) struct IdentityTests {
    /// Accepts `TENANT:USER:MILLISECONDS`, which expires that long after the broker's start.
    private struct Verifier: TokenVerifier {
        func verify(
            _ token: String,
            completion: @escaping @Sendable (Result<VerifiedToken, TokenError>) -> Void
        ) {
            let parts = token.split(separator: ":").map(String.init)
            guard parts.count == 3, let lifetime = Int64(parts[2]) else {
                return completion(
                    .failure(token == "down" ? .unavailable : .invalid(reason: "bad"))
                )
            }
            let expiry = Broker.wallTime + lifetime
            completion(.success(VerifiedToken(tenant: parts[0], user: parts[1], expiresAt: expiry)))
        }
    }

    private let broker = Broker(NodeID(7), of: [NodeID(7)], tokens: Verifier())

    init() {
        while broker.shard.status(.control)?.isLeader != true { broker.pass(milliseconds: 50) }
        broker.found()
        broker.register()
        change(.authenticationSet(isRequired: true, admins: ["root"]))
        change(.tenantCreated("acme", admins: [], regions: [], quotas: Quotas()))
    }

    private func change(_ change: TenancyChange) {
        broker.shard.propose(.tenancyChanged(change))
        broker.pass(milliseconds: 100)
    }

    private func acme(_ user: String) -> Identity { Identity(tenant: TenantID(1), user: user) }

    private func identity(of client: Client) -> Identity {
        client.session.caller.login.identity(at: client.front.context.now)
    }

    private func exchange(_ bytes: ByteSlice, _ client: Client) throws -> SASLAuthenticateResponse?
    {
        try client.send(SASLAuthenticateRequest(authBytes: bytes), version: 1)
        broker.pass(milliseconds: 200)
        return try client.answer(version: 1)
    }

    @discardableResult
    private func present(
        _ token: ByteSlice,
        as user: String? = nil,
        on client: Client
    ) throws -> SASLAuthenticateResponse? {
        try client.choose("OAUTHBEARER")
        return try exchange(OAuthBearerMessage(token: token, authorizationID: user).encoded, client)
    }

    private func connect(withCertificate name: String) throws -> Client {
        let client = Client(broker, isEncrypted: true)
        client.session.identifyByCertificate { name }
        let _: APIVersionsResponse = try client.ask(APIVersionsRequest(), version: 0)
        return client
    }

    @Test func tokensAreNotOfferedInPlainText() throws {
        let request = SASLHandshakeRequest(mechanism: "OAUTHBEARER")
        let response: SASLHandshakeResponse = try Client(broker).ask(request, version: 1)
        #expect(response.errorCode == .unsupportedSASLMechanism)
    }

    @Test func aLoginLastsAsLongAsItsTokenAndIsRenewedByTheSameUser() throws {
        let client = try connect(withCertificate: "root")
        let remaining = Broker.wallTime + 20_000 - broker.node.clock.milliseconds
        #expect(try present("acme:ann:20000", on: client)?.sessionLifetimeMs == remaining)
        #expect(identity(of: client) == acme("ann"))
        try present("acme:ann:25000", as: "acme/ann", on: client)
        broker.pass(milliseconds: Int(remaining))
        #expect(identity(of: client) == acme("ann"))
        broker.pass(milliseconds: 6_000)
        #expect(identity(of: client) == .anonymous)
    }

    @Test func aReauthenticationCannotChangeTheTenant() throws {
        let client = Client(broker, isEncrypted: true)
        try present("acme:ann:99000", on: client)
        #expect(
            try present("default:ann:99000", on: client)?.errorCode == .saslAuthenticationFailed
        )
        #expect(!client.isOpen)
    }

    @Test(arguments: [
        ("garbage", "ann", "bad"), ("acme:ann:-1", "ann", "expired"),
        ("globex:ann:99000", "ann", "unknown tenant"),
        ("acme:ann:99000", "bob", "authorization ID"),
    ])
    func aRejectedTokenGetsTheErrorChallenge(token: String, user: String, reason: String) throws {
        let client = Client(broker, isEncrypted: true)
        let challenge = try present(ByteSlice(token), as: user, on: client)
        #expect(challenge?.authBytes == OAuthBearerMessage.errorChallenge)
        #expect(identity(of: client) == .anonymous)
        #expect(try exchange("\u{1}", client)?.errorMessage?.contains(reason) == true)
        #expect(!client.isOpen)
        let events = broker.node.runtime.audit.take().events
        #expect(events.map(\.outcome) == [.denied])
        #expect(!"\(events)".contains(token))
    }

    @Test func anUncheckedTokenIsDisconnectedWithoutAnError() throws {
        let client = Client(broker, isEncrypted: true)
        #expect(try present("down", on: client) == nil)
        #expect(!client.isOpen)
    }

    @Test func aCertificateNamesTheUserUnlessItsTenantIsUnknown() throws {
        #expect(identity(of: try connect(withCertificate: "acme/ann")) == acme("ann"))
        #expect(identity(of: try connect(withCertificate: "ann")) == Identity(user: "ann"))
        #expect(identity(of: try connect(withCertificate: "globex/ann")) == .anonymous)
    }

    @Test func onlyTheNamesOfExistingUsersAreAudited() throws {
        broker.put("acme/ann", "pencil")
        for user in ["acme/ann", "misplaced password"] {
            #expect(try Client(broker).logIn(user, "pen", by: .sha256) == nil)
        }
        let events = broker.node.runtime.audit.take().events
        #expect(events.map(\.identity) == [acme("ann"), .anonymous])
        #expect(!"\(events)".contains("misplaced"))
    }

    @Test(arguments: [TenancyChange.tenantSuspended("acme", true), .tenantDeleted("acme")])
    func everySessionOfAnUnavailableTenantCloses(cause: TenancyChange) throws {
        broker.put("acme/ann", "pencil")
        let (byPassword, byToken) = (Client(broker), Client(broker, isEncrypted: true))
        #expect(try byPassword.isKnown("acme/ann", "pencil"))
        try present("acme:ann:99000", on: byToken)
        let clients = [byPassword, byToken, try connect(withCertificate: "acme/ann")]
        let bystander = try connect(withCertificate: "ann")
        #expect(clients.allSatisfy { $0.isOpen && identity(of: $0) == acme("ann") })
        change(cause)
        #expect(clients.map(\.isOpen) == [false, false, false])
        #expect(bystander.isOpen)
        #expect(try !Client(broker).isKnown("acme/ann", "pencil"))
    }
}
