import ArgumentParser
package import MartletClientCore
import MartletHost

/// The result of looking for the ports of one protocol.
package enum PortSearch: Sendable {
    case found([Endpoint])

    /// The node has no such listener.
    case missing(CommandFailure)

    /// The node has one, but it cannot be reached from here with the command's TLS settings.
    case unreachable(CommandFailure)

    /// No address answered usefully: the nodes are down, are older, or are not Martlet.
    case unknown

    var endpoints: [Endpoint] { if case .found(let endpoints) = self { endpoints } else { [] } }

    var failure: CommandFailure? {
        switch self {
        case .missing(let failure), .unreachable(let failure): failure
        case .found, .unknown: nil
        }
    }
}

/// Finds the ports that a command needs, from any client addresses of the nodes (docs/design/administration.md).
struct PortFinder: Sendable {
    /// Once one address has led to a port, how long those before and after it in the list may still take.
    static let grace = (before: Duration.seconds(1), after: Duration.milliseconds(100))

    /// Bounds the connections that one directory can cause.
    private static let attemptsMax = 8

    private let connection: Connection
    private let probe: PortProbe

    init(_ connection: Connection, timeoutSeconds: Int) {
        self.connection = connection
        probe = PortProbe(connection, timeoutSeconds: timeoutSeconds)
    }

    private var settings: ConnectionSettings { connection.settings }
    private var hasLogin: Bool { connection.access.user != nil || connection.access.token != nil }

    /// Keeps the order of `given`, except that addresses which do not answer come last.
    ///
    /// `late` are the addresses that may still add to the ports that were found.
    func search(from given: [Endpoint]) async -> (result: PortSearch, late: [Endpoint]) {
        let results = await ask(given)
        let found = results.flatMap(\.endpoints)
        guard !found.isEmpty else { return (results.first { $0.failure != nil } ?? .unknown, []) }
        // An address that did not answer is presumed to have the same protocol as the others.
        let areSuitable = zip(given, results).allSatisfy {
            $1.failure == nil && ($1.endpoints.isEmpty || $1.endpoints == [$0])
        }
        var seen: Set<Endpoint> = []
        let all = (found + (areSuitable ? given : [])).filter { seen.insert($0).inserted }
        let late = zip(given, results).filter { $0.1.endpoints.isEmpty }.map { $0.0 }
        return (.found(all), areSuitable ? [] : late)
    }

    /// Asks all addresses at once, so that a node that is down does not delay the command.
    private func ask(_ given: [Endpoint]) async -> [PortSearch] {
        await withTaskGroup(of: (Int, PortSearch)?.self) { group in
            defer { group.cancelAll() }
            for (index, endpoint) in given.enumerated() {
                group.addTask {
                    let found = await search(from: endpoint)
                    return (index, found)
                }
            }
            var results = [PortSearch?](repeating: nil, count: given.count)
            while results.contains(where: { $0 == nil }),
                case let (index, result)?? = await group.next()
            {
                results[index] = result
                guard let first = results.firstIndex(where: { $0?.endpoints.isEmpty == false })
                else { continue }
                let isBest = results[..<first].allSatisfy { $0 != nil }
                group.addTask {
                    try? await Task.sleep(for: isBest ? Self.grace.after : Self.grace.before)
                    return nil
                }
            }
            return results.map { $0 ?? .unknown }
        }
    }

    private func search(from given: Endpoint) async -> PortSearch {
        let answer = await probe.identify(given)
        if case .suitable = answer { return .found([given]) }
        guard case .node(let node, let isVerified) = answer else { return .unknown }
        let all = node.listeners.filter { $0.service == settings.service.listenerProtocol }
        let usable = all.filter { $0.tls == settings.tls.isEnabled }
            .sorted { rank($0, beside: node.current) < rank($1, beside: node.current) }
        guard let best = usable.first else {
            let failure = missing(on: node, hasOthers: !all.isEmpty)
            return all.isEmpty ? .missing(failure) : .unreachable(failure)
        }
        for listener in usable.prefix(Self.attemptsMax) {
            let attempts = addresses(of: listener, given: given, isVerified: isVerified).map {
                endpoint -> @Sendable () async -> Endpoint? in
                { await isListener(listener, of: node, at: endpoint) ? endpoint : nil }
            }
            if let endpoint = await PortProbe.first(of: attempts) { return .found([endpoint]) }
        }
        return .unreachable(await unreachable(best, of: node, given: given))
    }

    /// Lower is better: first a listener that takes the caller's login, then one named like the given.
    private func rank(
        _ listener: NodeDirectory.Listener,
        beside given: NodeDirectory.Listener
    ) -> Int {
        let takesLogin =
            listener.requiresCertificate
            ? settings.tls.cert != nil
            : hasLogin || settings.tls.cert == nil && !listener.requiresPassword
        return (takesLogin ? 0 : 2) + (listener.name == given.name ? 0 : 1)
    }

    /// The given host comes first, because it is known to be reachable and to match the certificate.
    private func addresses(
        of listener: NodeDirectory.Listener,
        given: Endpoint,
        isVerified: Bool
    ) -> [Endpoint] {
        let advertised = listener.advertised.prefix(Self.attemptsMax).compactMap { Address($0) }
        let ports = (advertised.map(\.port) + [listener.port]).filter { (1...65_535).contains($0) }
        // An answer without TLS could be forged, and a loopback address may be an encrypted tunnel.
        let mayLeaveHost = isVerified || !settings.tls.isEnabled && !hasLogin && !given.isLoopback
        let others = advertised.filter { mayLeaveHost && !$0.isWildcard && !$0.isLoopback }
        let all =
            ports.map { Endpoint(host: given.host, port: $0) }
            + others.map { Endpoint(host: $0.host, port: $0.port) }
        var seen: Set<Endpoint> = []
        return all.filter { seen.insert($0).inserted }
    }

    /// Behind a port forward, the node's own port number may lead to another cluster.
    private func isListener(
        _ listener: NodeDirectory.Listener,
        of node: NodeDirectory,
        at endpoint: Endpoint
    ) async -> Bool {
        guard let other = try? await probe.directory(at: endpoint) else { return false }
        // A load balancer picks any member.
        let isSameCluster = !node.cluster.isEmpty && other.cluster == node.cluster
        let isPeer = isSameCluster && other.name != node.name && !endpoint.isLoopback
        return other.current.service == listener.service
            && (other.instance == node.instance || isPeer)
    }

    private func missing(on node: NodeDirectory, hasOthers: Bool) -> CommandFailure {
        let (service, usesTLS) = (settings.service, settings.tls.isEnabled)
        guard usesTLS || !hasOthers else {
            return CommandFailure(
                .unavailable,
                failure: "the \(service.rawValue) port of node \(node.name) requires TLS",
                cause: "without --cacert, commands connect in plaintext",
                fix: settings.advice(adding: "--cacert FILE")
            )
        }
        let listener = "--listener protocol=\(service.listenerProtocol),address=HOST:PORT"
        return CommandFailure(
            .unavailable,
            failure:
                "node \(node.name) has no \(service.rawValue) listener\(usesTLS ? " with TLS" : "")",
            cause: "this command needs one\(usesTLS ? ", and --cacert rules out plaintext" : "")",
            fix: "start the nodes with \(listener)\(usesTLS ? ",tls=on" : "")"
        )
    }

    private func unreachable(
        _ listener: NodeDirectory.Listener,
        of node: NodeDirectory,
        given: Endpoint
    ) async -> CommandFailure {
        let endpoint = Endpoint(host: given.host, port: listener.port)
        var cause = "\(endpoint) is not that node"
        do throws(ConnectionFailure) {
            if (1...65_535).contains(endpoint.port), !Task.isCancelled {
                _ = try await PortProbe(connection, timeoutSeconds: 2).directory(at: endpoint)
            }
        } catch {
            guard !error.reason.concernsCertificate else {
                return ConnectionDiagnosis(connection: connection).certificate(error)
            }
            cause = error.description
        }
        return CommandFailure(
            .unavailable,
            failure: "cannot reach the \(settings.service.rawValue) port of node \(node.name), "
                + listener.advertised.joined(separator: " or "),
            cause: cause,
            fix: "open or forward that port, and list its address too: "
                + settings.advice(adding: "--endpoints \(settings.endpoints),HOST:PORT")
        )
    }
}

extension Endpoint {
    fileprivate var isLoopback: Bool { Address(host: host.lowercased(), port: port).isLoopback }
}
