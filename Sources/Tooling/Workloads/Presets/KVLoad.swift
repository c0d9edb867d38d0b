public import MartletClientCore
public import MartletModel
internal import NIOCore
internal import NIOPosix

/// The preset of `bench kv`: one single-key operation at even intervals, without retries.
///
/// As in h2load, few threads drive many connections, and only the latency of a response is kept. Each
/// connection has a share of the workload.
public struct KVLoad: Sendable {
    public static let keyPrefix = "bench/"

    public var workload = Workload(isEvenlySpaced: true, weights: [.put: 1])

    /// Requests in flight on each connection.
    public var outstanding = 1
    public var threads = 1

    /// The token of a password login.
    public var token: ByteSlice?

    private let endpoints: [Endpoint]
    let keyspace: String?
    let access: ClientAccess

    /// Connections take the endpoints in turn.
    ///
    /// The user in `access` is ignored: set `token`.
    public init(_ endpoints: [Endpoint], keyspace: String?, _ access: ClientAccess) {
        self.endpoints = endpoints
        self.keyspace = keyspace
        self.access = access
    }

    var template: RequestTemplate {
        let operation = Workload.Operation.allCases.first { workload.share(of: $0) == 1 }
        guard let operation else { preconditionFailure("the preset has a single operation") }
        return RequestTemplate(operation, KeyRequests(keys: workload.keys, prefix: Self.keyPrefix))
    }

    public func run() async throws(ClientError) -> LoadReport {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: threads)
        do {
            let report = try await run(on: group)
            try await group.shutdownGracefully()
            return report
        } catch {
            // The first error says why nothing was measured.
            try? await group.shutdownGracefully()
            if let failure = error as? ConnectionFailure { throw .connectionFailed([failure]) }
            throw .unreachable("\(error)")
        }
    }

    private func run(on group: MultiThreadedEventLoopGroup) async throws -> LoadReport {
        let (template, progress) = (template, LoadSession.Progress())
        var sessions: [NIOLoopBound<LoadSession>] = []
        for number in 0..<workload.connections {
            let endpoint = endpoints[number % endpoints.count]
            // Waiting for the server's first frame keeps the TLS handshake out of the latencies.
            let opened = try await endpoint.open(
                timeoutSeconds: access.timeoutSeconds,
                tls: access.tls,
                handshake: .http2,
                on: group.next()
            ) {
                LoadSession(self, template, authority: endpoint.authority, progress)
            }
            sessions.append(opened.session)
        }
        let start = Uptime.now
        let reports = sessions.enumerated().map { [count = sessions.count] index, session in
            let loop = LoadLoop(workload, share: .init(index: index, count: count), start: start)
            return session.eventLoop.flatSubmit { session.value.run(loop, on: session.eventLoop) }
        }
        var total = LoadReport()
        for report in reports { total.add(try await report.get()) }
        return total
    }
}
