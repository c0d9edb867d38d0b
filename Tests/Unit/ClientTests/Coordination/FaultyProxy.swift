import Logging
import MartletClientCore
internal import MartletResilience
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import MartletClient
@testable import MartletCoordination

/// A loopback TCP proxy in front of the server under test, which can drop connections or fall silent.
final class FaultyProxy: Sendable {
    enum Mode { case forwarding, discardingResponses, frozen }

    private let state = Mutex((mode: Mode.forwarding, channels: [any Channel]()))

    var mode: Mode {
        get { state.withLock { $0.mode } }
        set { state.withLock { $0.mode = newValue } }
    }

    var hasAccepted: Bool { state.withLock { !$0.channels.isEmpty } }

    /// Runs `body` with a client that starts at the proxy, and optionally knows the real endpoints too.
    static func withClient(
        failsOver: Bool,
        _ body: (CoordinationClient, FaultyProxy) async throws -> Void
    ) async throws {
        var configuration = SharedCluster.coordinationConfiguration
        configuration.logger.logLevel = .error
        let target = try AccessProvider(configuration, protocols: []).endpoints[0]
        let proxy = FaultyProxy()
        let listener = try await proxy.listen(forwardingTo: target.port)
        defer {
            listener.close(promise: nil)
            proxy.dropConnections()
        }
        let own = "\(target.host):\(try #require(listener.localAddress?.port))"
        configuration.endpoints = [own] + (failsOver ? configuration.endpoints : [])
        let client = try CoordinationClient(
            configuration: configuration,
            keyspace: nil,
            firstEndpoint: 0
        )
        defer { client.shutdown() }
        _ = try await Retry.whileRetryable { try await client.get("warm-up") }
        try await body(client, proxy)
    }

    func dropConnections() {
        for channel in state.withLock({ $0.channels }) { channel.close(promise: nil) }
    }

    func listen(forwardingTo port: Int) async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { front in
                self.state.withLock { $0.channels.append(front) }
                return ClientBootstrap(group: front.eventLoop)
                    .channelInitializer { back in
                        back.pipeline.addHandler(Relay(to: front) { self.mode == .forwarding })
                    }
                    .connect(host: "127.0.0.1", port: port)
                    .flatMap { back in
                        front.pipeline.addHandler(Relay(to: back) { self.mode != .frozen })
                    }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }
}

private final class Relay: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer

    private let peer: any Channel
    private let isForwarding: @Sendable () -> Bool

    init(to peer: any Channel, isForwarding: @escaping @Sendable () -> Bool) {
        self.peer = peer
        self.isForwarding = isForwarding
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isForwarding() { peer.writeAndFlush(unwrapInboundIn(data), promise: nil) }
    }

    func channelInactive(context: ChannelHandlerContext) { peer.close(promise: nil) }
}
