internal import CoreMetrics
internal import Logging
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import Synchronization

/// Keeps at most one connection and one login per endpoint, and chooses the endpoint for new calls.
///
/// All calls go to one endpoint until it fails. Connections and logins outlive a failover, so that
/// moving between the nodes of an overloaded cluster does not add handshakes and password checks.
final class ConnectionPool: Sendable {
    struct Target: Sendable {
        var endpoints: [Endpoint]

        /// The index of the endpoint to try first.
        var first: Int
        var keyspace: String?
        var access: Access
    }

    enum Access: Sendable {
        case provided(AccessProvider)
        case fixed(ClientAccess)
    }

    /// Where to send a request, and as whom.
    struct Route: Sendable {
        let connection: NodeConnection
        var credential: CallOptions.Credential?
    }

    private enum Login: Equatable {
        case needed
        case token(String)

        /// There is no password, or the server has authentication disabled.
        case unnecessary
    }

    private struct Slot {
        var connection: NodeConnection?
        var login = Login.needed
    }

    private struct State {
        var slots: [Slot]
        var current: Int
        var lastFailure: (time: ContinuousClock.Instant, error: MartletError)?
        var isClosing = false

        /// The number of scopes that keep the pool open after `close`.
        var holdCount = 0

        var isClosed: Bool { isClosing && holdCount == 0 }
    }

    private let target: Target
    private let loginTimeout: Duration
    private let logger: Logger
    private let failovers: Counter
    private let state: Mutex<State>
    private let connectLock = AsyncLock()
    private let clusterCheck = SingleClusterCheck()

    init(_ target: Target, _ configuration: ClientConfiguration, _ telemetry: ClientTelemetry) {
        self.target = target
        loginTimeout = configuration.timeouts.connect
        logger = configuration.logger
        failovers = telemetry.counter("failovers")
        state = Mutex(State(slots: target.endpoints.map { _ in Slot() }, current: target.first))
    }

    deinit { close() }

    /// Returns a connection that is logged in; nothing has been sent if this throws.
    func route() async throws -> Route {
        var route: Route
        if let ready = try readyRoute() {
            route = ready
        } else {
            let start = ContinuousClock.now
            route = try await connectLock.withLock { try await establish(waitingSince: start) }
        }
        if case .provided(let provider) = target.access,
            let token = try await provider.bearerToken()
        {
            route.credential = .bearer(token.text)
        }
        return route
    }

    /// Moves away from the connection if the error shows that its node is unhealthy.
    func report(_ error: ClientError, on connection: NodeConnection) {
        switch error {
        case .refused:
            if error.isNodeUnavailable { avoid(connection, reason: error.description) }
        case .timedOut where !connection.isSilent: avoid(connection, reason: error.description)
        case .cancelled:
            if connection.isSilent { retire(connection, reason: "the node does not respond") }
        case .timedOut, .connectionFailed, .unreachable, .connectionLost, .invalidResponse:
            retire(connection, reason: error.description)
        }
    }

    /// Sends new calls to the next endpoint, unless they have left this connection already.
    func avoid(_ connection: NodeConnection, reason: String) {
        let isInUse = state.withLock { $0.slots[connection.index].connection === connection }
        if isInUse { advance(from: connection.index, reason: reason) }
    }

    /// Discards a credential that the server rejected, and returns whether a new one can be obtained.
    func discardCredential(of route: Route) -> Bool {
        if case .bearer(let text) = route.credential, case .provided(let provider) = target.access {
            provider.invalidate(ClientAccess.BearerToken(text))
            return true
        }
        guard user != nil else { return false }
        var used = Login.unnecessary
        if case .login(let token) = route.credential { used = .token(token) }
        let index = route.connection.index
        state.withLock { if $0.slots[index].login == used { $0.slots[index].login = .needed } }
        return true
    }

    /// Runs `body`, during which `close` does not take effect.
    func holdingOpen<Value>(_ body: () async throws -> Value) async throws -> Value {
        try state.withLock { state in
            guard !state.isClosing else { throw MartletError.clientClosed }
            state.holdCount += 1
        }
        defer {
            state.withLock { $0.holdCount -= 1 }
            drainIfClosed()
        }
        return try await body()
    }

    /// Rejects new calls and ends all watches; calls in flight may finish.
    func close() {
        state.withLock { $0.isClosing = true }
        drainIfClosed()
    }

    private var user: ClientAccess.User? {
        switch target.access {
        case .provided(let provider): provider.user
        case .fixed(let access): access.user
        }
    }

    private func drainIfClosed() {
        let open = state.withLock { $0.isClosed ? $0.slots.compactMap(\.connection) : [] }
        for connection in open { connection.client.drain() }
    }

    private func retire(_ connection: NodeConnection, reason: String) {
        avoid(connection, reason: reason)
        state.withLock { state in
            guard state.slots[connection.index].connection === connection else { return }
            state.slots[connection.index].connection = nil
        }
        connection.client.drain()
    }

    private func advance(from index: Int, reason: String) {
        let hasMoved = state.withLock { state in
            guard state.current == index, state.slots.count > 1, !state.isClosed else {
                return false
            }
            state.current = (index + 1) % state.slots.count
            return true
        }
        guard hasMoved else { return }
        failovers.increment()
        logger.debug(
            "failing over to the next endpoint",
            metadata: ["endpoint": "\(target.endpoints[index])", "reason": "\(reason)"]
        )
    }

    private func readyRoute() throws -> Route? {
        try state.withLock { state in
            guard !state.isClosed else { throw MartletError.clientClosed }
            let slot = state.slots[state.current]
            guard let connection = slot.connection, connection.client.isOpen else { return nil }
            return Self.route(connection, slot.login)
        }
    }

    private static func route(_ connection: NodeConnection, _ login: Login) -> Route? {
        switch login {
        case .needed: nil
        case .token(let token): Route(connection: connection, credential: .login(token))
        case .unnecessary: Route(connection: connection)
        }
    }

    /// Tries each endpoint once, unless an attempt has ended while this caller was waiting for its turn.
    private func establish(waitingSince start: ContinuousClock.Instant) async throws -> Route {
        if let ready = try readyRoute() { return ready }
        if let failure = state.withLock({ $0.lastFailure }), failure.time > start {
            throw failure.error
        }
        do {
            return try await tryEndpoints()
        } catch {
            if let error = error as? MartletError {
                state.withLock { $0.lastFailure = (.now, error) }
            }
            throw error
        }
    }

    private func tryEndpoints() async throws -> Route {
        var failures: [ConnectionFailure] = []
        let first = state.withLock { $0.current }
        for offset in target.endpoints.indices {
            try Task.checkCancellation()
            let index = (first + offset) % target.endpoints.count
            let earlier = failures.count
            do {
                return try await logIn(try await connection(at: index))
            } catch {
                guard let failure = error as? ClientError else { throw error }
                switch failure {
                case .connectionFailed(let new): failures += new
                // Every other node would reject the login too.
                case .refused where !failure.isNodeUnavailable:
                    throw MartletError(etcd: failure, isWrite: false)
                default:
                    let reason = ConnectionFailure.Reason.network("login failed: \(failure)")
                    failures.append(ConnectionFailure(target.endpoints[index], reason))
                }
            }
            advance(from: index, reason: failures[earlier...].map(\.description).joined())
        }
        try Task.checkCancellation()
        throw MartletError(etcd: .connectionFailed(failures), isWrite: false)
    }

    private func connection(at index: Int) async throws -> NodeConnection {
        if let open = state.withLock({ $0.slots[index].connection }), open.client.isOpen {
            return open
        }
        var access: ClientAccess
        switch target.access {
        case .provided(let provider):
            access = try await provider.access()
            // Each call carries the token that is current then.
            access.token = nil
        case .fixed(let fixed): access = fixed
        }
        access.user = nil
        let endpoint = target.endpoints[index]
        let client = try await EtcdClient.connect(to: [endpoint], keyspace: target.keyspace, access)
        do throws(ConnectionFailure) {
            try await clusterCheck.verify(target.endpoints, access)
        } catch {
            await client.close()
            throw MartletError(connectionFailures: [error])
        }
        let connection = NodeConnection(index: index, client: client)
        state.withLock { $0.slots[index].connection = connection }
        drainIfClosed()
        logger.debug("connected", metadata: ["endpoint": "\(endpoint)"])
        return connection
    }

    private func logIn(_ connection: NodeConnection) async throws -> Route {
        let index = connection.index
        if let route = Self.route(connection, state.withLock { $0.slots[index].login }) {
            return route
        }
        var token: String?
        if let user {
            var options = CallOptions()
            options.timeout = loginTimeout
            do throws(ClientError) {
                let request = AuthenticateRequest(name: user.name, password: user.password)
                let response: AuthenticateResponse = try await connection.call(
                    .authenticate,
                    request,
                    options
                )
                token = response.token
            } catch {
                report(error, on: connection)
                guard error.reason == .authenticationDisabled else {
                    throw error
                }
            }
        }
        let login = token.map(Login.token) ?? .unnecessary
        state.withLock { $0.slots[index].login = login }
        return Route(connection: connection, credential: token.map { .login($0) })
    }
}
