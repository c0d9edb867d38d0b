internal import MartletClientCore
internal import MartletController
internal import MartletEtcdFront
internal import MartletGroups
internal import MartletKafkaFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletSessions
internal import MartletSessionsNIO
internal import MartletSockets
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Connects one client to sessions on the home shard, through socket pairs.
///
/// The session is a front's own, or for another broker the near end of a tunnel.
final class InternalTransport: ClientTransport {
    enum Service {
        case etcd
        case kafka(KafkaListener)
    }

    /// This node; the port of any other endpoint is a broker ID.
    static let local = Endpoint(host: "node", port: 0)

    private let service: Service
    private let node: LocalNode
    private let caller: InternalCaller

    /// The sessions' ends of the socket pairs; nil once the transport is closed.
    private let channels = Mutex<[any Channel]?>([])

    init(to service: Service, of node: LocalNode, for caller: InternalCaller) {
        self.service = service
        self.node = node
        self.caller = caller
    }

    func endpoint(ofBroker id: Int32) -> Endpoint { Endpoint(host: "broker", port: Int(id)) }

    func connect(to endpoint: Endpoint) async throws(ConnectionFailure) -> CInt {
        guard let (clientEnd, sessionEnd) = try? SocketPair.open() else {
            throw ConnectionFailure(endpoint, .network("too many open files"))
        }
        do {
            let channel = try await ClientBootstrap(group: node.loop).channelInitializer {
                channel in
                channel.eventLoop.makeCompletedFuture { try self.serve(channel, as: endpoint) }
            }.withConnectedSocket(sessionEnd).get()
            guard channels.withLock({ $0?.append(channel) }) != nil else {
                channel.close(promise: nil)
                throw ConnectionFailure.Reason.closed
            }
            return clientEnd
        } catch {
            SocketPair.close(clientEnd)
            let reason = error as? ConnectionFailure.Reason
            throw ConnectionFailure(endpoint, reason ?? .network("too many connections"))
        }
    }

    /// Closes all connections, and rejects later ones.
    func close() {
        for channel in channels.withLock({ $0.take() }) ?? [] { channel.close(promise: nil) }
    }

    private func serve(_ channel: any Channel, as endpoint: Endpoint) throws {
        // Both ends of the pair are descriptors of this process.
        for _ in 0..<2 { try node.admit(channel) }
        let handler = SessionHandler(try session(for: endpoint), peer: caller.peer)
        try channel.pipeline.syncOperations.addHandler(handler)
        // A front that is shutting down has closed the channel, which NIO must then not register.
        _ = try channel.syncOptions?.getOption(.autoRead)
    }

    private func session(for endpoint: Endpoint) throws -> any ProtocolSession {
        let home = node.home()
        guard case .kafka(let listener) = service else {
            return EtcdSession(home.front(EtcdFront.self), authenticatedAs: caller.identity)
        }
        let target =
            endpoint == Self.local
            ? home.shard.node
            : home.shard.metadata?.nodes.first { Int($0.broker.number) == endpoint.port }?.id
        if target == home.shard.node {
            return caller.kafkaSession(on: home.front(KafkaFront.self), listener: listener)
        }
        let header = TunnelHeader(caller: caller, listener: listener)
        guard let target, let tunnel = home.front(TunnelFront.self).open(to: target, header) else {
            throw ConnectionFailure.Reason.network("the node is unreachable")
        }
        return tunnel
    }
}
