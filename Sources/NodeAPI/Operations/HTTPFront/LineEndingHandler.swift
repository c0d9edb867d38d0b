internal import NIOCore

/// Turns a bare LF in a request head into CRLF, which NIO's decoder requires.
///
/// RFC 9112, section 2.2, allows a server to accept it, etcd does, and health checks written with
/// `printf` and `nc` rely on it. Input is held back at each empty line, so that a body is never changed.
final class LineEndingHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let isReadingHead: () -> Bool
    private var endsWithCarriageReturn = false

    /// `isReadingHead` reports whether the decoder expects the next byte to belong to a request head.
    init(isReadingHead: @escaping () -> Bool) { self.isReadingHead = isReadingHead }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var input = unwrapInboundIn(data)
        while isReadingHead(), let end = firstStop(in: input),
            let text = input.readSlice(length: end - input.readerIndex)
        {
            input.moveReaderIndex(forwardBy: 1)
            forward(text, context)
            forward(ByteBuffer(staticString: endsWithCarriageReturn ? "\n" : "\r\n"), context)
        }
        forward(input, context)
    }

    /// The index of the first LF that may be bare or end a head; other lines can be forwarded together.
    private func firstStop(in input: ByteBuffer) -> Int? {
        let bytes = input.readableBytesView
        var start = bytes.startIndex
        while let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
            guard end - start > 1, bytes[end - 1] == UInt8(ascii: "\r") else { return end }
            start = end + 1
        }
        return nil
    }

    private func forward(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) {
        guard let last = bytes.readableBytesView.last else { return }
        endsWithCarriageReturn = last == UInt8(ascii: "\r")
        context.fireChannelRead(wrapInboundOut(bytes))
    }
}
