import HTTPTypes
import Hummingbird
import Logging
import MartletOperations
import NIOCore
import NIOPosix

/// Probes that echo the request.
///
/// `/readyz/stalled` answers only when it is cancelled, and `/livez/thread` whether it runs on an event loop.
struct EchoProbes: NodeProbes {
    let stalls = AsyncStream.makeStream(of: Void.self)

    func respond(to request: HTTPRequest, on connection: HTTPConnection) async -> Response {
        if request.path == "/readyz/stalled" {
            stalls.continuation.yield()
            let never = AsyncStream.makeStream(of: Void.self)
            for await _ in never.stream {}
            never.continuation.finish()
        }
        if request.path == "/livez/thread" {
            let text = MultiThreadedEventLoopGroup.currentEventLoop == nil ? "<off>" : "<on>"
            return Response(status: .ok, body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
        }
        let text = "<\(request.method) \(request.authority ?? "-") \(request.path ?? "")>"
        return Response(status: .ok, body: ResponseBody(byteBuffer: ByteBuffer(string: text)))
    }
}

/// An HTTP front on a free loopback port.
struct TestServer {
    let front: HTTPFront
    let probes: EchoProbes
    let address: SocketAddress

    static func run(
        limits: HTTPLimits = HTTPLimits(),
        _ body: (TestServer) async throws -> Void
    ) async throws {
        let probes = EchoProbes()
        let front = HTTPFront(probes: probes, limits: limits, logger: Logger(label: "test"))
        let listener = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try front.accept(
                        channel,
                        from: HTTPConnection(host: "127.0.0.1", isLoopback: true)
                    )
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        var failure: (any Error)?
        do {
            guard let address = listener.localAddress else {
                throw ChannelError.unknownLocalAddress
            }
            try await body(TestServer(front: front, probes: probes, address: address))
        } catch {
            failure = error
        }
        try await listener.close()
        await front.shutdown()
        if let failure { throw failure }
    }

    /// Sends `input` and returns all that the server writes until it closes the connection.
    func exchange(_ input: String, halfCloses: Bool = false) async throws -> String {
        let client = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .channelOption(.allowRemoteHalfClosure, value: true)
            .connect(to: address) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
                        wrappingChannelSynchronously: channel
                    )
                }
            }
        return try await client.executeThenClose { inbound, _ in
            try await client.channel.writeAndFlush(ByteBuffer(string: input))
            if halfCloses { try await client.channel.close(mode: .output) }
            return try await inbound.reduce("") { $0 + String(buffer: $1) }
        }
    }
}
