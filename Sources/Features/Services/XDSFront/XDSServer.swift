internal import MartletEtcdWire
public import MartletNodeRuntime
public import MartletOperations
internal import MartletRemote
public import NIOCore
internal import Synchronization

/// Serves the aggregated discovery service on a node's xDS listeners (docs/design/services.md).
///
/// The owner must call ``stop()`` before it stops the catalogues and the event loops.
public final class XDSServer: Sendable {
    private typealias Connection = (channel: any Channel, task: Task<Void, Never>)

    private static let service = "/envoy.service.discovery.v3.AggregatedDiscoveryService"

    private let context: StreamContext

    /// Nil once the server has stopped.
    private let connections = Mutex<[ObjectIdentifier: Connection]?>([:])

    /// `front` returns the home shard's front, and is called only on `homeLoop`.
    public init(
        authenticator: Authenticator,
        catalogs: ViewCache<Catalog>,
        hosts: HostResolver,
        issuer: CertificateIssuer,
        memory: SharedBudget,
        log: Log,
        homeLoop: any EventLoop,
        front: @escaping @Sendable () -> XDSFront
    ) {
        var authenticator = authenticator
        authenticator.api = .xds
        context = StreamContext(
            authenticator: authenticator,
            catalogs: catalogs,
            hosts: hosts,
            probe: CatalogProbe(catalogs),
            issuer: issuer,
            metrics: issuer.metrics,
            memory: memory,
            responses: SharedBudget(limit: memory.limitMax / 2, partOf: memory),
            log: log,
            homeLoop: homeLoop,
            front: front
        )
    }

    public var memoryGauge: MemoryGauge { MemoryGauge(.xdsStreams, context.memory) }

    /// Starts serving a connection, on its event loop and after any TLS handler has been added.
    public func accept(_ channel: any Channel, from client: HTTPConnection) throws {
        let connection = try GRPCConnection(
            on: channel,
            callsMax: XDSServerLimits.connectionStreamsMax,
            messageBytesMax: XDSServerLimits.requestBytesMax
        )
        let key = ObjectIdentifier(channel)
        let isAccepted = connections.withLock { open in
            guard open != nil else { return false }
            let task = Task {
                await self.serve(connection, from: client)
                self.connections.withLock { $0?[key] = nil }
            }
            open?[key] = (channel, task)
            return true
        }
        if !isAccepted { channel.close(promise: nil) }
    }

    /// Closes all connections, whose clients keep their configuration and try another node.
    public func stop() async {
        let open = connections.withLock { $0.take() } ?? [:]
        for connection in open.values { connection.channel.close(promise: nil) }
        await context.probe.stop()
        for connection in open.values { await connection.task.value }
    }

    private func serve(_ connection: GRPCConnection, from client: HTTPConnection) async {
        let activity = ConnectionActivity()
        await withDiscardingTaskGroup { tasks in
            tasks.addTask {
                if await activity.waitUntilIdle() { connection.channel.close(promise: nil) }
            }
            await connection.serve { request, response in
                try await self.serve(request, response, from: client, activity)
            }
            tasks.cancelAll()
        }
    }

    private func serve(
        _ request: GRPCRequest,
        _ response: GRPCResponse,
        from client: HTTPConnection,
        _ activity: ConnectionActivity
    ) async throws {
        do {
            guard request.path == Self.service + "/StreamAggregatedResources" else {
                throw GRPCStatus(
                    .unimplemented,
                    "this port serves only StreamAggregatedResources: use ads_config with api_type GRPC"
                )
            }
            try await DiscoveryStream.serve(request, response, from: client, activity, context)
        } catch {
            try Task.checkCancellation()
            guard !(error is CancellationError) else { throw error }
            let status = GRPCStatus(reporting: error)
            context.metrics.noteError(status.code)
            throw status
        }
    }
}

/// Tracks whether a connection is used, so that clients without a login cannot hold on to it.
final class ConnectionActivity: Sendable {
    private let state = Mutex((streams: 0, wasUsed: false))

    func streamBegan() { state.withLock { $0.streams += 1 } }

    func streamEnded() { state.withLock { $0 = ($0.streams - 1, true) } }

    /// Returns false if it is cancelled first.
    fileprivate func waitUntilIdle() async -> Bool {
        while (try? await Task.sleep(for: XDSServerLimits.idleInterval)) != nil {
            let isIdle = state.withLock { state in
                defer { state.wasUsed = false }
                return state.streams == 0 && !state.wasUsed
            }
            if isIdle { return true }
        }
        return false
    }
}
