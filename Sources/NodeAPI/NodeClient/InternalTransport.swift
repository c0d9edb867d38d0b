internal import MartletClientCore
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletSessions
internal import NIOCore
internal import Synchronization

/// Connects one client to sessions on the home shard, in memory.
///
/// The session is a front's own, or for another broker the near end of a tunnel.
final class InternalTransport: ClientTransport {
    enum Service {
        case etcd
        case kafka
    }

    /// This node; the port of any other endpoint is a broker ID.
    static let local = Endpoint(host: "node", port: 0)

    private let service: Service
    private let node: LocalNode
    private let caller: InternalCaller

    /// Nil once the transport is closed.
    private let channels = Mutex<[InMemoryChannel]?>([])

    init(to service: Service, of node: LocalNode, for caller: InternalCaller) {
        self.service = service
        self.node = node
        self.caller = caller
    }

    func endpoint(ofBroker id: Int32) -> Endpoint { Endpoint(host: "broker", port: Int(id)) }

    func connect(
        to endpoint: Endpoint,
        on loop: any EventLoop,
        initializer: @escaping @Sendable (any Channel) throws -> Void
    ) -> EventLoopFuture<any Channel> {
        let channel = InMemoryChannel(on: loop, shardLoop: node.loop)
        let isOpen = channels.withLock { open in
            open?.removeAll { $0.isClosed }
            return open?.append(channel) != nil
        }
        let served: EventLoopFuture<Void> =
            isOpen
            ? node.loop.submit { [self] in
                channel.serve(try session(for: endpoint), to: caller.peer)
            }
            : loop.makeFailedFuture(ConnectionFailure.Reason.closed)
        let connected = served.hop(to: loop).flatMapThrowing { _ -> any Channel in
            try initializer(channel)
            try channel.activate()
            return channel
        }
        connected.whenFailure { _ in channel.close(promise: nil) }
        return connected
    }

    /// Closes all connections, and rejects later ones.
    func close() {
        for channel in channels.withLock({ $0.take() }) ?? [] { channel.close(promise: nil) }
    }

    private func session(for endpoint: Endpoint) throws -> any ProtocolSession {
        let home = node.home()
        return node.fronts.etcdSession(for: caller, on: home)
    }
}
