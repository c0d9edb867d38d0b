#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif
internal import MartletClientCore
internal import Synchronization

/// The connections of a `ServicesClient`, which stays with one node until that fails.
final class ServiceConnectionPool: Sendable {
    private static let idleConnectionsMax = 16

    /// Well below the node's idle timeout, so that no write is sent on a connection as it closes.
    private static let idleTimeMax = Duration.seconds(30)

    private struct Link: Sendable {
        let connection: HTTP1Connection

        /// The index of its endpoint.
        let node: Int

        /// Whether the connection is encrypted, or the node has said that it is local.
        let isPrivate: Bool
        var lastUsed = ContinuousClock.now
    }

    private struct State {
        var current: Int
        var isClosing = false

        /// The number of scopes that keep the pool open after `close`.
        var holdCount = 0

        var isClosed: Bool { isClosing && holdCount == 0 }

        /// Connections to the current node, most recently used last.
        var idle: [Link] = []
        var busy: [ObjectIdentifier: HTTP1Connection] = [:]
    }

    /// The response to `GET /api/v1/session` without credentials.
    private struct Session: Decodable {
        let state: String
        let loginMethods: [String]
        let message: String?
    }

    private let provider: AccessProvider
    private let currentEndpoints: @Sendable () -> [Endpoint]
    private let state: Mutex<State>
    private let clusterCheck = SingleClusterCheck()

    init(_ provider: AccessProvider, first: Int, endpoints: @escaping @Sendable () -> [Endpoint]) {
        self.provider = provider
        currentEndpoints = endpoints
        state = Mutex(State(current: first))
    }

    /// Runs `body`, during which `close` does not take effect.
    func holdingOpen<Value>(_ body: () async throws -> Value) async throws -> Value {
        try state.withLock { state in
            guard !state.isClosing else { throw MartletError.clientClosed }
            state.holdCount += 1
        }
        defer {
            state.withLock { $0.holdCount -= 1 }
            disconnectIfClosed()
        }
        return try await body()
    }

    func close() {
        state.withLock { $0.isClosing = true }
        disconnectIfClosed()
    }

    private func disconnectIfClosed() {
        let connections: [HTTP1Connection] = state.withLock { state in
            guard state.isClosed else { return [] }
            defer { state.idle = [] }
            return state.idle.map(\.connection) + Array(state.busy.values)
        }
        for connection in connections { connection.close() }
    }

    /// Sends a request once, and a second time only if the node has rejected an expired token.
    func send(
        _ request: ServiceRequest,
        headers: [String: String],
        timeout: Duration
    ) async throws -> ServiceResponse {
        var message = HTTP1Connection.Request(
            method: request.method.rawValue,
            target: request.target,
            headers: headers.merging(request.headers) { _, own in own },
            body: request.body
        )
        if request.body != nil { message.headers["Content-Type"] = "application/json" }
        var mayRefreshToken = true
        while true {
            let (link, token) = try await prepare()
            let login = link.isPrivate ? authorization(token) : nil
            message.headers["Authorization"] = login
            let response = try await exchange(message, on: link, timeout: timeout)
            if (200..<300).contains(response.status) || response.status == 304 { return response }
            let endpoint = link.connection.endpoint
            guard response.status == 401 else {
                throw ServiceFailure(response, from: endpoint).error
            }
            guard login != nil else { throw ServiceFailure.loginRequired(endpoint).error }
            guard let token, mayRefreshToken else {
                throw ServiceFailure(response, from: endpoint).error
            }
            provider.invalidate(token)
            mayRefreshToken = false
        }
    }

    private func authorization(_ token: ClientAccess.BearerToken?) -> String? {
        if let token { return "Bearer " + token.text }
        guard let user = provider.user else { return nil }
        return "Basic " + Data("\(user.name):\(user.password)".utf8).base64EncodedString()
    }

    /// Turns cancellation into an error that tells the resilience policy that nothing was sent.
    private func prepare() async throws -> (Link, ClientAccess.BearerToken?) {
        do {
            try Task.checkCancellation()
            let token = try await provider.bearerToken()
            if let link = try takeIdle() { return (link, token) }
            let link = try await connect()
            return (link, token)
        } catch {
            guard error is CancellationError else { throw error }
            throw Self.notSent("the request was still waiting for a connection")
        }
    }

    private func takeIdle() throws -> Link? {
        try state.withLock { state in
            guard !state.isClosed else { throw MartletError.clientClosed }
            let oldest = ContinuousClock.now - Self.idleTimeMax
            state.idle.removeAll { !$0.connection.isOpen || $0.lastUsed < oldest }
            return state.idle.popLast()
        }
    }

    /// Tries each endpoint once, starting with the current one.
    private func connect() async throws -> Link {
        let access = try await provider.access()
        let endpoints = currentEndpoints()
        let first = state.withLock { $0.current }
        let probe = HTTP1Connection.Request(method: "GET", target: "/api/v1/session")
        var failures: [ConnectionFailure] = []
        for node in endpoints.indices.map({ (first + $0) % endpoints.count }) {
            try Task.checkCancellation()
            let opened: (connection: HTTP1Connection, response: HTTP1Connection.Response)
            do throws(ConnectionFailure) {
                opened = try await HTTP1Connection.open(
                    endpoints[node],
                    access: access,
                    probe: probe
                )
            } catch {
                failures.append(error)
                leave(node)
                continue
            }
            guard opened.response.status < 500 else {
                failures.append(
                    ConnectionFailure(endpoints[node], .network("the node is not ready"))
                )
                leave(node)
                continue
            }
            do throws(ConnectionFailure) {
                try await clusterCheck.verify(endpoints, access)
            } catch {
                throw ServiceFailure.unreachable([error]).error
            }
            let session = try? ServiceResponse(opened.response).decode(Session.self)
            if let session, session.state == "disabled" {
                let message = session.message ?? "the API is disabled"
                throw ServiceFailure.disabled(message: message).error
            }
            let isPrivate = access.tls != nil || session?.loginMethods.isEmpty == false
            guard isPrivate || session?.state != "login_required" else {
                throw ServiceFailure.credentialsNeedTLS(endpoints[node]).error
            }
            return Link(connection: opened.connection, node: node, isPrivate: isPrivate)
        }
        throw ServiceFailure.unreachable(failures).error
    }

    private func exchange(
        _ request: HTTP1Connection.Request,
        on link: Link,
        timeout: Duration
    ) async throws -> ServiceResponse {
        let key = ObjectIdentifier(link.connection)
        let isClosed: Bool = state.withLock { state in
            if !state.isClosed { state.busy[key] = link.connection }
            return state.isClosed
        }
        guard !isClosed else { throw MartletError.clientClosed }
        let result = await link.connection.send(request, timeout: timeout)
        state.withLock { $0.busy[key] = nil }
        switch result {
        case .success(let response):
            if response.status >= 500 {
                leave(link.node)
            } else if response.headers["connection"]?.lowercased() == "close" {
                // With TLS it still looks open until the node has answered the close.
                link.connection.close()
            } else if link.isPrivate || response.status != 401 {
                // Otherwise the cluster was secured after the probe, which the next one will show.
                keep(link)
            }
            return ServiceResponse(response)
        case .failure(.notSent): throw Self.notSent("the connection was closed before the request")
        case .failure(.invalidResponse(let reason)):
            leave(link.node)
            throw MartletError(
                .invalidResponse,
                "invalid response from \(link.connection.endpoint): \(reason)",
                isOutcomeUnknown: true
            )
        case .failure(let failure):
            leave(link.node)
            var error = ServiceFailure.connectionLost(link.connection.endpoint).error
            if failure == .timedOut { error.code = .timedOut }
            throw error
        }
    }

    private func keep(_ link: Link) {
        var used = link
        used.lastUsed = .now
        state.withLock { state in
            guard !state.isClosed, state.current == used.node,
                state.idle.count < Self.idleConnectionsMax
            else { return }
            state.idle.append(used)
        }
    }

    /// Moves on to the next endpoint, unless another request has done so already.
    private func leave(_ node: Int) {
        let count = currentEndpoints().count
        state.withLock { state in
            guard state.current == node else { return }
            state.current = (node + 1) % count
            state.idle = []
        }
    }

    private static func notSent(_ message: String) -> MartletError {
        var error = MartletError(.unavailable, message, isRetryable: true)
        error.wasSent = false
        return error
    }
}

extension ServiceResponse {
    fileprivate init(_ response: HTTP1Connection.Response) {
        self.init(status: response.status, headers: response.headers, body: response.body)
    }
}
