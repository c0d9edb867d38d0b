import MartletController
import MartletCryptography
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

/// Who may ask what, and how a client shows who it is.
@Suite(.shards(1, 3)) struct LoginTests {
    private static func demanding(sessionNanoseconds: UInt64? = nil) -> Broker {
        var settings = KafkaFrontSettings()
        settings.sessionNanoseconds = sessionNanoseconds
        let broker = Broker(settings: settings)
        broker.requiresPassword = true
        broker.put("alice", "pencil")
        return broker
    }

    /// Whether the connection serves what only known clients may ask.
    private static func isServed(_ client: Client) throws -> Bool {
        try client.send(MetadataRequest(topics: []), version: 1)
        let answer: MetadataResponse? = try client.answer(version: 1)
        return answer != nil
    }

    @Test func whoHasNotLoggedInHearsVersionsAlone() throws {
        let client = Client(Self.demanding())
        let versions: APIVersionsResponse = try client.ask(APIVersionsRequest(), version: 0)
        #expect(versions.apiKeys.contains { $0.apiKey == KafkaAPI.saslHandshake.rawValue })
        #expect(try !Self.isServed(client))
        #expect(!client.isOpen)
    }

    @Test(arguments: SCRAMMechanism.allCases)
    func whoKnowsThePasswordIsServed(mechanism: SCRAMMechanism) throws {
        let client = Client(Self.demanding())
        let response = try #require(try client.logIn("alice", "pencil", by: mechanism))
        #expect(response.errorCode == .none)
        #expect(response.sessionLifetimeMs == 0)
        #expect(try Self.isServed(client))
    }

    @Test(arguments: [("alice", "pen"), ("eve", "pencil")])
    func aWrongPasswordAndAWrongUserLookTheSame(user: String, password: String) throws {
        let broker = Self.demanding()
        let client = Client(broker)
        // Nothing yet: the answer does not tell how long it took to find out.
        #expect(try client.logIn(user, ByteSlice(password), by: .sha256) == nil)
        #expect(client.isOpen)
        broker.pass(milliseconds: 200)
        let response: SASLAuthenticateResponse = try #require(try client.answer(version: 1))
        #expect(response.errorCode == .saslAuthenticationFailed)
        #expect(response.errorMessage?.hasSuffix("invalid user name or password") == true)
        #expect(!client.isOpen)
    }

    @Test func aPasswordItselfIsTakenWhereNobodyListens() throws {
        let broker = Self.demanding()
        let client = Client(broker, isEncrypted: true)
        let hello: SASLHandshakeResponse = try client.ask(
            SASLHandshakeRequest(mechanism: "PLAIN"),
            version: 1
        )
        #expect(hello.mechanisms == ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
        let plain = PlainMessage(user: "alice", password: "pencil").encoded
        try client.send(SASLAuthenticateRequest(authBytes: plain), version: 1)
        client.runWorkers()
        let response: SASLAuthenticateResponse = try #require(try client.answer(version: 1))
        #expect(response.errorCode == .none)
        #expect(try Self.isServed(client))

        let listened = Client(broker)
        let refusal: SASLHandshakeResponse = try listened.ask(
            SASLHandshakeRequest(mechanism: "PLAIN"),
            version: 1
        )
        #expect(refusal.errorCode == .unsupportedSASLMechanism)
        #expect(refusal.mechanisms == ["SCRAM-SHA-256", "SCRAM-SHA-512"])
        #expect(!listened.isOpen)
    }

    @Test func aPasswordThatNobodyCanLookAtIsNotRefused() throws {
        let broker = Self.demanding()
        let client = Client(broker, isEncrypted: true)
        let hashing = client.front.context.environment.logins.hashing
        for _ in 0..<HashingQueue.jobsOfClientMax {
            _ = hashing.submit(from: client.channel.peer?.host ?? "", in: .default) {}
        }
        try client.choose("PLAIN")
        let plain = PlainMessage(user: "alice", password: "pencil").encoded
        try client.send(SASLAuthenticateRequest(authBytes: plain), version: 1)
        #expect(try client.answer(version: 1) as SASLAuthenticateResponse? == nil)
        #expect(!client.isOpen)
    }

    /// As clients of before Kafka 1.0 do it.
    @Test func tokensMayComeBare() throws {
        let broker = Self.demanding()
        let client = Client(broker, isEncrypted: true)
        let _: SASLHandshakeResponse = try client.ask(
            SASLHandshakeRequest(mechanism: "PLAIN"),
            version: 0
        )
        let plain = PlainMessage(user: "alice", password: "pencil").encoded
        try client.send([0, 0, 0, UInt8(plain.count)] + plain.array)
        client.runWorkers()
        #expect(client.channel.takeOutput() == [0, 0, 0, 0])
        #expect(try Self.isServed(client))
    }

    @Test func whoGuessesIsNotAnsweredForLong() throws {
        let broker = Self.demanding()
        for _ in 0..<LoginThrottle.failuresPerSecond {
            #expect(try Client(broker).logIn("alice", "pen", by: .sha256) == nil)
        }
        let late = Client(broker)
        #expect(try late.logIn("alice", "pencil", by: .sha256) == nil)
        #expect(!late.isOpen)
        // Others do not notice, and neither does the user a second later.
        broker.put("bob", "pen")
        #expect(try Client(broker).isKnown("bob", "pen"))
        broker.pass(milliseconds: 1_100)
        #expect(try Client(broker).isKnown("alice", "pencil"))
    }

    /// Who asks for many challenges first, and proves all of them at once, guesses no more often.
    @Test func guessesThatWereBegunBeforeAreCounted() throws {
        let broker = Self.demanding()
        let clients = (0...LoginThrottle.failuresPerSecond).map { _ in Client(broker) }
        for client in clients { try client.beginLogin("alice") }
        for client in clients {
            try client.send(SASLAuthenticateRequest(authBytes: "c="), version: 1)
        }
        #expect(clients.map(\.isOpen) == clients.indices.map { $0 < clients.count - 1 })
    }

    @Test func whoIsDeletedWhileLoggingInIsNotServed() throws {
        let broker = Self.demanding()
        let client = Client(broker, isEncrypted: true)
        try client.choose("PLAIN")
        let plain = PlainMessage(user: "alice", password: "pencil").encoded
        try client.send(SASLAuthenticateRequest(authBytes: plain), version: 1)
        broker.shard.propose(.userDropped("alice"))
        broker.pass(milliseconds: 100)
        client.runWorkers()
        broker.pass(milliseconds: 200)
        let response: SASLAuthenticateResponse = try #require(try client.answer(version: 1))
        #expect(response.errorCode == .saslAuthenticationFailed)
        #expect(!client.isOpen)
    }

    @Test func aLoginHoldsForItsTimeAndIsRenewedByTheSameUser() throws {
        let broker = Self.demanding(sessionNanoseconds: 10_000_000_000)
        broker.put("bob", "pen")
        let client = Client(broker)
        let first = try client.logIn("alice", "pencil", by: .sha256)
        #expect(first?.sessionLifetimeMs == 10_000)
        broker.pass(milliseconds: 8_000)
        #expect(try client.isKnown("alice", "pencil"))
        broker.pass(milliseconds: 8_000)
        #expect(try Self.isServed(client))
        broker.pass(milliseconds: 3_000)
        #expect(try !Self.isServed(client))
        #expect(!client.isOpen)

        let other = Client(broker)
        #expect(try other.isKnown("alice", "pencil"))
        #expect(try other.logIn("bob", "pen", by: .sha256) == nil)
        broker.pass(milliseconds: 200)
        #expect(!other.isOpen)
    }

    @Test func aDeletedUserIsServedNoLonger() throws {
        let broker = Self.demanding()
        let client = Client(broker)
        #expect(try client.isKnown("alice", "pencil"))
        broker.shard.propose(.userDropped("alice"))
        broker.pass(milliseconds: 100)
        #expect(!client.isOpen)
    }

    @Test func whoSaysNothingIsNotWaitedFor() throws {
        let broker = Self.demanding()
        let client = Client(broker)
        broker.pass(milliseconds: 31_000)
        #expect(!client.isOpen)
    }

    @Test func largeRequestsAreForThoseWhoAreKnown() throws {
        let client = Client(Self.demanding())
        try client.send([0, 2, 0, 0, 1])
        #expect(!client.isOpen)
    }

    @Test func eachListenerHasItsOwnPasswordRequirement() throws {
        let broker = Self.demanding()
        let external = Client(broker)
        broker.requiresPassword = false
        #expect(try Self.isServed(Client(broker)))
        #expect(try !Self.isServed(external))
    }

    @Test func wherePasswordsAreNotDemandedAWrongOneIsRefusedAllTheSame() throws {
        let broker = Broker()
        broker.put("alice", "pencil")
        #expect(try Self.isServed(Client(broker)))
        #expect(try Client(broker).isKnown("alice", "pencil"))
        let client = Client(broker)
        #expect(try client.logIn("alice", "pen", by: .sha256) == nil)
        broker.pass(milliseconds: 200)
        #expect(!client.isOpen)
    }
}

extension Broker {
    /// A user with both kinds of credentials.
    func put(_ name: String, _ password: ByteSlice) {
        let credentials = SCRAMMechanism.allCases.map { mechanism in
            SCRAMCredential(
                mechanism: mechanism,
                iterations: 4_096,
                salt: ByteSlice("salt of \(name)"),
                password: password
            )
        }
        shard.propose(
            .userChanged(UserChange(name: name, credentials: credentials, seed: "seed"))
        )
        pass(milliseconds: 50)
    }
}

extension Client {
    func choose(_ mechanism: String) throws {
        let response: SASLHandshakeResponse = try ask(
            SASLHandshakeRequest(mechanism: mechanism),
            version: 1
        )
        try #require(response.errorCode == .none)
    }

    /// Up to the server's challenge.
    func beginLogin(_ user: String) throws {
        try choose(SCRAMMechanism.sha256.name)
        let side = SCRAMClient(mechanism: .sha256, user: user, password: "", nonce: "once")
        try send(SASLAuthenticateRequest(authBytes: side.firstMessage), version: 1)
        let _: SASLAuthenticateResponse = try #require(try answer(version: 1))
    }

    /// The server's last word, if it has come.
    func logIn(
        _ user: String,
        _ password: ByteSlice,
        by mechanism: SCRAMMechanism
    ) throws -> SASLAuthenticateResponse? {
        try choose(mechanism.name)
        let side = SCRAMClient(mechanism: mechanism, user: user, password: password, nonce: "once")
        try send(SASLAuthenticateRequest(authBytes: side.firstMessage), version: 1)
        guard let challenge: SASLAuthenticateResponse = try answer(version: 1) else { return nil }
        let (message, expected) = try side.answer(to: challenge.authBytes)
        try send(SASLAuthenticateRequest(authBytes: message), version: 1)
        let response: SASLAuthenticateResponse? = try answer(version: 1)
        // By which it shows that it knows the user.
        if let response { #expect(response.authBytes == expected) }
        return response
    }

    func isKnown(_ user: String, _ password: ByteSlice) throws -> Bool {
        try logIn(user, password, by: .sha256)?.errorCode == KafkaErrorCode.none
    }
}
