internal import MartletNodeSettings
internal import MartletOperations
internal import Synchronization

/// What a node needs to let others join through it: the CAs, and a TLS port for the admin API.
final class JoinHost: Sendable {
    private typealias Reading = (
        time: ContinuousClock.Instant, result: Result<StoredAuthority, APIError>
    )

    /// Callers without a login must not make the node read files for each request.
    private static let cachePeriod = Duration.seconds(1)

    private let directory: String?
    private let allowsPlaintext: Bool
    private let advertised: Address?
    private let cache = Mutex<[AuthorityRole: Reading]>([:])

    init(_ node: NodeConfiguration) {
        directory = node.authority?.directory
        allowsPlaintext = node.allowsPlaintext
        let listener = node.listeners(of: .http).first { $0.tls != nil && !$0.requiresLogin }
        advertised = listener.map(\.advertisedAddress).map { own in
            let host = own.isWildcard ? (node.peerAdvertised ?? node.peer)?.host : nil
            return Address(host: host ?? own.host, port: own.port)
        }
    }

    func address() throws(APIError) -> String {
        if let advertised { return advertised.description }
        throw APIError(
            .conflict,
            "this node has no port for joins: add a --listener with protocol=http,tls=on,auth=none"
        )
    }

    func authority(_ role: AuthorityRole) throws(APIError) -> StoredAuthority {
        guard let directory else {
            throw APIError(.conflict, "this node has no --ca-dir, so it cannot let others join")
        }
        // Anyone can make itself the admin of a cluster that is being secured, but must not get its keys.
        guard !allowsPlaintext else {
            throw APIError(
                .conflict,
                "this node has --allow-plaintext, so it cannot let others join"
            )
        }
        let result = cache.withLock { cache in
            if let known = cache[role], .now < known.time + Self.cachePeriod { return known.result }
            // The node's log has the reason, which names its files.
            let result = Result { try StoredAuthority(role, in: directory) }.mapError { _ in
                APIError(.conflict, "the node cannot read its CAs: see its log")
            }
            cache[role] = (.now, result)
            return result
        }
        return try result.get()
    }
}
