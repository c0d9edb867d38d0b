internal import NIOCore

/// Answers the queries on a UDP socket.
final class DatagramHandler: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let server: DNSServer

    init(server: DNSServer) { self.server = server }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let (envelope, channel) = (unwrapInboundIn(data), context.channel)
        let source = envelope.remoteAddress
        // Responses that the socket cannot take would pile up in memory.
        guard channel.isWritable, source.port != 0 else { return server.noteDropped() }
        server.answer(datagram: Array(envelope.data.readableBytesView), from: source) {
            let response = AddressedEnvelope(remoteAddress: source, data: ByteBuffer(bytes: $0))
            channel.writeAndFlush(response, promise: nil)
        }
    }

    /// An error concerns one datagram, and must not close the socket that all clients share.
    func errorCaught(context: ChannelHandlerContext, error: any Error) { server.noteDropped() }
}
