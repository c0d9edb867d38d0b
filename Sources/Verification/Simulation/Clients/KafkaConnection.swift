internal import DequeModule
internal import MartletCheckers
internal import MartletCryptography
internal import MartletKafkaWire
internal import MartletModel

/// The client side of Kafka's protocol on one simulated connection: pipelined requests, whose
/// responses must come in order, after a SASL login if there is a password.
final class KafkaConnection: SimulationComponent {
    private struct Call {
        let correlationID: Int32
        let api: KafkaAPI
        /// Takes the response's reader, or nil if there is no response.
        let complete: (KafkaReader?) throws -> Void
    }

    let context: SimulationContext
    private(set) var isOpen = true
    private let connection: ClientConnection
    private var calls = Deque<Call>()
    private var lastCorrelationID: Int32 = 0
    private var input: [UInt8] = []
    /// The requests that wait for the login, or nil if none is in progress.
    private var held: [(call: Call, bytes: [UInt8])]?

    init?(_ network: ClientNetwork, to node: SimulatedNode, from host: String) {
        guard let connection = network.connect(to: node, .kafka, from: host) else { return nil }
        context = network.context
        self.connection = connection
        connection.onBytes = { bytes in self.context.verify { try self.receive(bytes) } }
        connection.onClose = { self.close() }
    }

    var node: SimulatedNode { connection.node }

    /// Sends a request and calls `completion` once, with nil if the connection ends first.
    ///
    /// Like Kafka's clients, it closes the connection when a request times out.
    func send<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        timeout: UInt64,
        completion: @escaping (Response?) throws -> Void
    ) {
        let (call, bytes) = prepare(request, completion)
        if held == nil { transmit(call, bytes) } else { held?.append((call, bytes)) }
        schedule(after: timeout) { [self, id = call.correlationID] in
            let waiting = Array(calls) + (held ?? []).map(\.call)
            if waiting.contains(where: { $0.correlationID == id }) { close() }
        }
    }

    /// Closes the connection and fails the requests that have no response.
    func close() {
        isOpen = false
        connection.close()
        let failed = Array(calls) + (held ?? []).map(\.call)
        (calls, held) = ([], nil)
        for call in failed { context.verify { try call.complete(nil) } }
    }

    /// Starts a SCRAM exchange.
    ///
    /// Later requests wait for it and are sent even if it fails.
    func logIn(as user: String = SimulatedUser.name, saltedPassword: ByteSlice) {
        held = []
        let first = "n=\(user),r=nonce\(now)"
        exchange(SASLHandshakeRequest(mechanism: "SCRAM-SHA-256")) { (_: SASLHandshakeResponse) in
            self.exchange(SASLAuthenticateRequest(authBytes: ByteSlice("n,,\(first)"))) {
                (challenge: SASLAuthenticateResponse) in
                self.prove(saltedPassword, first, challenge.authBytes.text)
            }
        }
    }

    private func prove(_ saltedPassword: ByteSlice, _ first: String, _ challenge: String) {
        let last = "c=biws,\(challenge.prefix { $0 != "," })"
        let proof = SCRAMProof(
            mechanism: SimulatedUser.mechanism,
            saltedPassword: saltedPassword,
            of: ByteSlice("\(first),\(challenge),\(last)")
        )
        let message = ByteSlice("\(last),p=\(Base64.encode(proof.proof))")
        exchange(SASLAuthenticateRequest(authBytes: message)) {
            [self] (verdict: SASLAuthenticateResponse) in
            if verdict.errorCode == .none {
                guard verdict.authBytes == ByteSlice("v=\(Base64.encode(proof.signature))") else {
                    throw Violation(.accessDenied, "a SCRAM login succeeds with a wrong proof")
                }
                mark(.saslLoggedIn)
            }
            for (call, bytes) in held.take() ?? [] { transmit(call, bytes) }
        }
    }

    private func exchange<Response: KafkaMessage>(
        _ request: some KafkaMessage,
        next: @escaping (Response) throws -> Void
    ) {
        let (call, bytes) = prepare(request) { (response: Response?) in try response.map(next) }
        transmit(call, bytes)
    }

    private func prepare<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        _ completion: @escaping (Response?) throws -> Void
    ) -> (Call, [UInt8]) {
        precondition(Request.api == Response.api, "a response belongs to its request's API")
        lastCorrelationID += 1
        let version = Request.api.simulatedVersion
        var writer = KafkaWriter()
        writer.request(
            request,
            KafkaRequestHeader(
                api: Request.api,
                version: version,
                correlationID: lastCorrelationID,
                clientID: "simulated"
            )
        )
        let call = Call(correlationID: lastCorrelationID, api: Request.api) { reader in
            guard var reader else { return try completion(nil) }
            let response = try Response(decoding: &reader, version: version)
            try reader.finish()
            try completion(response)
        }
        return (call, writer.joined().array)
    }

    private func transmit(_ call: Call, _ bytes: [UInt8]) {
        calls.append(call)
        connection.send(bytes)
    }

    private func receive(_ bytes: [UInt8]) throws {
        input += bytes
        while isOpen, input.count >= 4 {
            let end = 4 + input.prefix(4).reduce(0) { $0 << 8 | Int($1) }
            guard input.count >= end else { return }
            var reader = KafkaReader(ByteSlice(Array(input[4..<end])))
            input.removeFirst(end)
            do {
                guard let call = calls.popFirst(),
                    try reader.responseHeader(of: call.api, version: call.api.simulatedVersion)
                        == call.correlationID
                else { throw DecodeError.malformed("the response is out of order") }
                try call.complete(reader)
            } catch let error as DecodeError {
                throw Violation(.wireProtocol, "node \(connection.node.id): \(error)")
            }
        }
    }
}

extension KafkaAPI {
    /// The version that simulated clients use: the newest one that names topics and a single key.
    fileprivate var simulatedVersion: Int16 {
        switch self {
        case .produce, .fetch: 12
        case .offsetCommit: 9
        case .offsetFetch: 7
        case .findCoordinator: 3
        default: versions.upperBound
        }
    }
}
