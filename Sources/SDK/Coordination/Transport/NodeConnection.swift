internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import Synchronization

/// A connection to one node, and what is known about the node's responsiveness.
final class NodeConnection: Sendable {
    /// How long a node may leave all requests unanswered before it counts as frozen.
    static let silenceMax = Duration.seconds(2)

    private struct State {
        var lastResponse = ContinuousClock.now

        /// When the first request after the last response was sent.
        var waitingSince: ContinuousClock.Instant?

        /// Nil until the server's version is known.
        var hasReliableProgress: Bool?
    }

    /// The position of the node's endpoint in the configuration.
    let index: Int
    let client: EtcdClient
    private let state = Mutex(State())
    private let probeLock = AsyncLock()

    init(index: Int, client: EtcdClient) {
        self.index = index
        self.client = client
    }

    /// Whether the node has responded to nothing for `silenceMax` although it was asked.
    var isSilent: Bool {
        state.withLock { $0.waitingSince.map { $0 + Self.silenceMax <= .now } ?? false }
    }

    func noteResponse() {
        state.withLock {
            $0.lastResponse = .now
            $0.waitingSince = nil
        }
    }

    func call<Response: WireMessage>(
        _ method: EtcdMethod,
        _ request: some WireMessage,
        _ options: CallOptions
    ) async throws(ClientError) -> Response {
        state.withLock { if $0.waitingSince == nil { $0.waitingSince = .now } }
        do throws(ClientError) {
            let response: Response = try await client.call(method, request, options: options)
            noteResponse()
            return response
        } catch {
            if case .refused = error { noteResponse() }
            throw error
        }
    }

    /// Throws a `ClientError` unless the node has responded recently or answers a health check.
    ///
    /// It also learns the server's version, once. HTTP/2 pings are no alternative, because etcd closes
    /// connections that send them more often than every five seconds.
    func probe(_ options: CallOptions) async throws {
        try await probeLock.withLock {
            let known = state.withLock { $0 }
            do throws(ClientError) {
                if known.hasReliableProgress == nil {
                    let status: StatusResponse = try await call(.status, StatusRequest(), options)
                    let isReliable = Self.hasReliableProgress(version: status.version)
                    state.withLock { $0.hasReliableProgress = isReliable }
                } else if known.lastResponse + Self.silenceMax <= .now {
                    var anonymous = options
                    anonymous.credential = nil
                    let _: HealthCheckResponse = try await call(
                        .healthCheck,
                        HealthCheckRequest(),
                        anonymous
                    )
                }
            } catch {
                guard let code = error.status?.code else {
                    // The other watches that wait for this lock need not time out one by one.
                    if error == .timedOut { client.drain() }
                    throw error
                }
                // PermissionDenied: the version stays unknown.
                if code == 7 { state.withLock { $0.hasReliableProgress = false } }
            }
        }
    }

    /// Whether the server's answer to a watch progress request can be trusted.
    var hasReliableProgress: Bool { state.withLock { $0.hasReliableProgress == true } }

    /// Whether a release has the fix for etcd issue 15220, in which progress overtook events.
    static func hasReliableProgress(version: String) -> Bool {
        let numbers = version.split { $0 == "." || $0 == "-" }.prefix(3).compactMap { Int($0) }
        guard numbers.count == 3 else { return false }
        let fixed = numbers.starts(with: [3, 4]) ? [3, 4, 31] : [3, 5, 13]
        return !numbers.lexicographicallyPrecedes(fixed)
    }
}
