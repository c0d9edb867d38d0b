import MartletSystemEnvironment
import NIOCore
import NIOPosix
import Testing

@Suite(.timeLimit(.minutes(1))) struct RemoteHalfClosureTests {
    /// Closes in `channelReadComplete`, as a flush does that fails because the peer has gone.
    private final class Closer: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let received: EventLoopPromise<Int>
        private var byteCount = 0

        init(_ received: EventLoopPromise<Int>) { self.received = received }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            byteCount += unwrapInboundIn(data).readableBytes
        }

        func channelReadComplete(context: ChannelHandlerContext) {
            context.close(promise: nil)
            received.succeed(byteCount)
        }
    }

    /// NIO finds the end of input at once, after a short read, or after a read that fills its buffer.
    @Test(arguments: [0, 10, 64])
    func aHandlerMayCloseWhenTheLastReadCompletes(byteCount: Int) async throws {
        let loops = MultiThreadedEventLoopGroup.singleton
        let received = loops.any().makePromise(of: Int.self)
        let server = try await ServerBootstrap(group: loops)
            .serverChannelOption(.autoRead, value: false)
            .childChannelOption(
                .recvAllocator,
                value: FixedSizeRecvByteBufferAllocator(capacity: 64)
            )
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    RemoteHalfClosure.allow(on: channel)
                    try channel.pipeline.syncOperations.addHandler(Closer(received))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        let client = try await ClientBootstrap(group: loops)
            .connect(host: "127.0.0.1", port: try #require(server.localAddress?.port)).get()
        try await client.writeAndFlush(ByteBuffer(repeating: 1, count: byteCount))
        try await client.close()
        // The connection is accepted only now, with all of its input waiting.
        try await server.setOption(.autoRead, value: true).get()
        #expect(try await received.futureResult.get() == byteCount)
    }
}
