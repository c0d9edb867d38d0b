internal import NIOCore

/// Turns bare line feeds into CRLF in the head of a connection's first request.
///
/// etcd accepts them, and scripts rely on it: `printf 'GET /health HTTP/1.0\n\n' | nc`. NIO's decoder
/// does not. Everything after that head passes unchanged.
final class LineEndNormalizer: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let carriageReturn = UInt8(ascii: "\r")
    private let lineFeed = UInt8(ascii: "\n")
    private var previous: UInt8 = 0
    private var isLineEmpty = true
    private var hasRequestLine = false
    private var isHeadComplete = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isHeadComplete else { return context.fireChannelRead(data) }
        var input = unwrapInboundIn(data)
        var output = context.channel.allocator.buffer(capacity: input.readableBytes)
        while !isHeadComplete, let byte: UInt8 = input.readInteger() {
            if byte == lineFeed {
                if previous != carriageReturn { output.writeInteger(carriageReturn) }
                isHeadComplete = isLineEmpty && hasRequestLine
                isLineEmpty = true
            } else if byte != carriageReturn {
                isLineEmpty = false
                hasRequestLine = true
            }
            output.writeInteger(byte)
            previous = byte
        }
        output.writeBuffer(&input)
        context.fireChannelRead(wrapInboundOut(output))
    }
}
