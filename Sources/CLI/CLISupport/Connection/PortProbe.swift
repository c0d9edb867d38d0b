import MartletClientCore
import MartletModel
import NIOSSL

/// Asks what listens at an address; it never sends a password or a token.
struct PortProbe: Sendable {
    enum Answer: Sendable {
        /// The address serves the protocol that the command needs.
        case suitable
        case node(NodeDirectory, isVerified: Bool)

        /// The server has another protocol and no directory.
        case unsuitable
    }

    /// How long a question may stay unanswered before the next one is asked too.
    private static let patience = Duration.milliseconds(250)

    static let noDirectory = ConnectionFailure.Reason.network("another server answers there")

    let service: Service
    private let timeoutSeconds: Int64
    private let tls: NIOSSLContext?

    /// Without ALPN, so that an etcd port takes HTTP/1.1.
    private let httpTLS: NIOSSLContext?

    init(_ connection: Connection, timeoutSeconds: Int) {
        service = connection.settings.service
        self.timeoutSeconds = Int64(timeoutSeconds)
        tls = connection.access.tls
        let own = service == .etcd ? connection.tls : nil
        httpTLS = own.flatMap { try? NIOSSLContext(configuration: $0) } ?? tls
    }

    /// Returns nil if no question gets a useful answer.
    func identify(_ endpoint: Endpoint) async -> Answer? {
        let own: @Sendable () async -> Answer? = { await serves(endpoint) ? .suitable : nil }
        let listed: @Sendable () async -> Answer? = { await askForDirectory(endpoint) }
        // Apache Kafka logs an HTTP request as an error, whereas etcd and registries just answer 404.
        return await Self.first(of: service == .kafka ? [own, listed] : [listed, own])
    }

    /// Asks with the command's own TLS settings.
    func directory(at endpoint: Endpoint) async throws(ConnectionFailure) -> NodeDirectory {
        try await directory(at: endpoint, tls: httpTLS)
    }

    /// False if the server is down or says that it has no quorum; only Martlet can say so.
    func mayHaveQuorum(_ endpoint: Endpoint) async -> Bool {
        if service == .kafka {
            // Apache Kafka would log the request for the directory as an error.
            let probe = EndpointProbe(endpoint, timeoutSeconds: timeoutSeconds)
            guard let isApacheKafka = await probe.isApacheKafka(tls: tls), !Task.isCancelled else {
                return false
            }
            if isApacheKafka { return true }
        }
        do throws(ConnectionFailure) {
            return try await directory(at: endpoint).hasQuorum != false
        } catch {
            return error.reason == Self.noDirectory
        }
    }

    /// Returns the first result; each attempt starts when the one before has failed or is slow.
    static func first<Value: Sendable>(
        of attempts: [@Sendable () async -> Value?],
        patience: Duration = patience
    ) async -> Value? {
        await withTaskGroup(of: (value: Value?, isTimer: Bool).self) { group in
            defer { group.cancelAll() }
            var (waiting, running) = (attempts[...], 0)
            repeat {
                if !Task.isCancelled, let attempt = waiting.popFirst() {
                    running += 1
                    group.addTask {
                        let value = await attempt()
                        return (value, false)
                    }
                    group.addTask {
                        try? await Task.sleep(for: patience)
                        return (nil, true)
                    }
                }
                guard let event = await group.next() else { break }
                if let value = event.value { return value }
                if !event.isTimer { running -= 1 }
            } while running > 0 || !waiting.isEmpty
            return nil
        }
    }

    private func askForDirectory(_ endpoint: Endpoint) async -> Answer? {
        do throws(ConnectionFailure) {
            let node = try await directory(at: endpoint)
            let isSuitable = node.current.service == service.listenerProtocol
            return isSuitable ? .suitable : .node(node, isVerified: tls != nil)
        } catch {
            // An HTTP server such as etcd would leave the Kafka request unanswered until the timeout.
            if service == .kafka, error.reason == Self.noDirectory { return .unsuitable }
            // A secured node's port for health checks has no TLS, but can name the ports that do.
            guard tls != nil, [.closed, .unexpectedResponse].contains(error.reason),
                !Task.isCancelled,
                let node = try? await directory(at: endpoint, tls: nil),
                node.listeners.contains(where: \.tls)
            else { return nil }
            return .node(node, isVerified: false)
        }
    }

    private func serves(_ endpoint: Endpoint) async -> Bool {
        let probe = EndpointProbe(endpoint, timeoutSeconds: timeoutSeconds)
        switch service {
        case .etcd: return await probe.servesEtcd(tls: tls)
        case .kafka: return await probe.servesKafka(tls: tls)
        case .http: return (try? await get("/api/v1/session", endpoint, httpTLS))?.status == 200
        case .redis: return false
        }
    }

    private func directory(
        at endpoint: Endpoint,
        tls: NIOSSLContext?
    ) async throws(ConnectionFailure) -> NodeDirectory {
        let body = try await get(NodeDirectory.path, endpoint, tls).body
        guard let node = try? BoundedDecoder().decode(NodeDirectory.self, from: body) else {
            throw ConnectionFailure(endpoint, Self.noDirectory)
        }
        return node
    }

    private func get(
        _ path: String,
        _ endpoint: Endpoint,
        _ tls: NIOSSLContext?
    ) async throws(ConnectionFailure) -> HTTP1Connection.Response {
        let (connection, response) = try await HTTP1Connection.open(
            endpoint,
            access: ClientAccess(timeoutSeconds: timeoutSeconds, tls: tls),
            probe: HTTP1Connection.Request(method: "GET", target: path)
        )
        connection.close()
        return response
    }
}
