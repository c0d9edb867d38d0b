internal import MartletModel
internal import NIOSSL
internal import Synchronization

/// Checks that a client's endpoints belong to one cluster (docs/design/membership.md).
///
/// It compares the identities in the nodes' directories, because a cluster that was founded again under
/// the same names has the same cluster ID. An endpoint that is down, slow or not Martlet is left out.
public final class SingleClusterCheck: Sendable {
    private enum Event: Sendable {
        case answered(index: Int, identity: String)
        case failed
        case deadline
    }

    /// How long a passed check also covers further connections.
    private static let validity = Duration.seconds(1)

    /// How long to wait for the first answer, in addition to `patience`.
    private static let firstAnswerWait = Duration.seconds(2)

    private let patience: Duration
    private let passedAt = Mutex<ContinuousClock.Instant?>(nil)

    /// `patience` is how long the other endpoints may take once one has answered.
    public init(patience: Duration = .milliseconds(500)) { self.patience = patience }

    /// Asks all endpoints at once, without credentials, and throws `otherCluster` if two disagree.
    ///
    /// A check that is interrupted throws too.
    public func verify(
        _ endpoints: [Endpoint],
        _ access: ClientAccess
    ) async throws(ConnectionFailure) {
        guard Set(endpoints).count > 1,
            passedAt.withLock({ $0.map { $0 + Self.validity < .now } ?? true })
        else { return }
        let anonymous = ClientAccess(tls: access.tls.map(Self.withoutALPN))
        let identities: [String]
        if Task.isCancelled {
            // A cancelled task may still connect to clean up, and other calls will share its connection.
            identities = await Task { await self.identities(of: endpoints, anonymous) }.value
        } else {
            identities = await self.identities(of: endpoints, anonymous)
            guard !Task.isCancelled else { throw ConnectionFailure(endpoints[0], .cancelled) }
        }
        let known = zip(endpoints, identities).filter { !$0.1.isEmpty }
        if let first = known.first, let other = known.first(where: { $0.1 != first.1 }) {
            throw ConnectionFailure(other.0, .otherCluster(than: first.0))
        }
        passedAt.withLock { $0 = .now }
    }

    /// One for each endpoint; empty if it is not known.
    private func identities(of endpoints: [Endpoint], _ access: ClientAccess) async -> [String] {
        await withTaskGroup(of: Event.self) { [patience] group in
            defer { group.cancelAll() }
            for (index, endpoint) in endpoints.enumerated() {
                group.addTask {
                    guard let identity = await Self.identity(of: endpoint, access) else {
                        return .failed
                    }
                    return .answered(index: index, identity: identity)
                }
            }
            group.addTask { await Self.deadline(after: Self.firstAnswerWait + patience) }
            var identities = endpoints.map { _ in "" }
            for _ in endpoints {
                switch await group.next() {
                case .answered(let index, let identity)?:
                    identities[index] = identity
                    group.addTask { await Self.deadline(after: patience) }
                case .failed?: continue
                case .deadline?, nil: return identities
                }
            }
            return identities
        }
    }

    private static func deadline(after duration: Duration) async -> Event {
        try? await Task.sleep(for: duration)
        return .deadline
    }

    /// Nil without a response, and empty if the response names no identity.
    private static func identity(of endpoint: Endpoint, _ access: ClientAccess) async -> String? {
        let request = HTTP1Connection.Request(method: "GET", target: NodeDirectory.path)
        guard !Task.isCancelled,
            let opened = try? await HTTP1Connection.open(endpoint, access: access, probe: request)
        else { return nil }
        opened.connection.close()
        let directory = try? BoundedDecoder().decode(NodeDirectory.self, from: opened.response.body)
        return directory?.cluster ?? ""
    }

    /// An etcd port takes HTTP/1.1 only if HTTP/2 was not negotiated.
    private static func withoutALPN(_ context: NIOSSLContext) -> NIOSSLContext {
        var configuration = context.configuration
        guard !configuration.applicationProtocols.isEmpty else { return context }
        configuration.applicationProtocols = []
        return (try? NIOSSLContext(configuration: configuration)) ?? context
    }
}
