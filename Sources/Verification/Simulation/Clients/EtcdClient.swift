internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletModel

/// An etcd client library: it keeps a connection per node, makes unary calls and logs in.
final class EtcdClient: SimulationComponent {
    enum Failure: Error {
        /// The request was not sent.
        case unreachable
        /// No response came, so the request may or may not have had an effect.
        case unanswered
        case status(GRPCStatusCode, String)
    }

    /// A call in progress.
    private final class Call {
        var message: ByteSlice?
        var isFinished = false
    }

    /// The password of every user.
    static let password = "secret"

    let context: SimulationContext
    /// The keyspace that calls address, or nil for the default one.
    let keyspace: String?
    /// The token of the last login, until a node rejects it.
    private(set) var token: ByteSlice?
    /// Whether a node has asked for a login that the client does not have yet.
    private(set) var needsLogin = false
    private let network: ClientNetwork
    private let name: String
    private let user: String
    /// Connections by node index.
    ///
    /// The network owns them.
    private var connections: [WeakConnection]

    private struct WeakConnection {
        weak var connection: GRPCConnection?
    }

    init(_ network: ClientNetwork, name: String, keyspace: String? = nil, user: String = "root") {
        context = network.context
        self.network = network
        self.name = name
        self.keyspace = keyspace
        self.user = user
        connections = network.cluster.nodes.map { _ in WeakConnection() }
    }

    /// Sends one request and calls `completion` once, as an event of its own.
    ///
    /// The client gives up after `timeout`. With `waitsWhenHealed` it does so only while faults are
    /// injected, so that a call that never returns afterwards is noticed.
    func call(
        _ method: EtcdMethod,
        _ request: ByteSlice,
        on node: SimulatedNode,
        isAnonymous: Bool = false,
        timeout: UInt64,
        waitsWhenHealed: Bool = false,
        completion: @escaping (Result<ByteSlice, Failure>) throws -> Void
    ) {
        let call = Call()
        let finish = { [self] (result: Result<ByteSlice, Failure>) throws in
            guard !call.isFinished else { return }
            call.isFinished = true
            if case .failure(.status(_, let message)) = result, !isAnonymous {
                note(error: message)
            }
            try completion(result)
        }
        let connection = connection(to: node)
        let stream = connection?.start(method, keyspace: keyspace, token: isAnonymous ? nil : token)
        {
            call.message = $0
        } onEnd: { outcome in
            try finish(Self.result(of: outcome, call.message, method))
        }
        guard let connection, let stream else {
            return schedule(after: 100_000) { try finish(.failure(.unreachable)) }
        }
        connection.send(request, on: stream, isLast: true)
        schedule(after: timeout) { [self] in
            guard !call.isFinished, isFaulty || !waitsWhenHealed else { return }
            connection.cancel(stream)
            try finish(.failure(.unanswered))
        }
    }

    /// Sends an administrative request whose effect is checked on the replicas, after a login if
    /// one is needed.
    func send(_ method: EtcdMethod, _ request: some WireMessage, to node: SimulatedNode) {
        log("\(name) sends to node \(node.id): \(request)")
        logInIfNeeded(on: node) { [self] in
            call(method, request.encoded, on: node, timeout: options.requestTimeout) { result in
                if case .failure(let failure) = result { self.log("\(self.name): \(failure)") }
            }
        }
    }

    /// Logs in if a node has asked for it, and continues whether or not that succeeds.
    func logInIfNeeded(on node: SimulatedNode, then next: @escaping () throws -> Void) {
        guard needsLogin else { return context.verify(next) }
        let request = AuthenticateRequest(name: user, password: Self.password).encoded
        let timeout = isFaulty ? options.electionTime * 2 : options.requestTimeout
        call(.authenticate, request, on: node, isAnonymous: true, timeout: timeout) { [self] in
            if case .success(let message) = $0 {
                token = ByteSlice(try AuthenticateResponse(response: message).token)
                needsLogin = false
                mark(.loggedIn)
            }
            try next()
        }
    }

    /// Notes whether an error message asks for a login.
    func note(error message: String) {
        guard message.hasSuffix("user name is empty") || message.hasSuffix("invalid auth token")
        else { return }
        token = nil
        needsLogin = true
    }

    private func connection(to node: SimulatedNode) -> GRPCConnection? {
        if let open = connections[node.index].connection, open.acceptsCalls { return open }
        let connection = GRPCConnection(network, to: node, from: name)
        connections[node.index].connection = connection
        return connection
    }

    private static func result(
        of outcome: GRPCOutcome,
        _ message: ByteSlice?,
        _ method: EtcdMethod
    ) throws(Violation) -> Result<ByteSlice, Failure> {
        switch outcome {
        case .lost: return .failure(.unanswered)
        case .status(.ok, _):
            guard let message else { throw Violation(.wireProtocol, "\(method) has no response") }
            return .success(message)
        case .status(let code, let text): return .failure(.status(code, text))
        }
    }
}

extension WireMessage {
    /// Decodes what a node has sent.
    init(response bytes: ByteSlice) throws(Violation) {
        do {
            try self.init(decoding: bytes)
        } catch {
            throw Violation(.wireProtocol, "cannot decode a \(Self.self): \(error)")
        }
    }
}
