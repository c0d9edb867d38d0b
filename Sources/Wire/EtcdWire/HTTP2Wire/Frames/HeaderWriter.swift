internal import MartletModel

/// Compresses and writes header blocks, caching the frames that differ only in their stream.
///
/// A cached frame is valid for one generation of the HPACK table.
final class HeaderWriter {
    private let frames: FrameWriter
    private var encoder = HPACKEncoder()
    private var blocks = ReplyBlocks()

    private static let contentType = HeaderField("content-type", "application/grpc")
    private static let requestFields = [contentType, HeaderField("te", "trailers")]
    private static let replyHeadFields = [HeaderField(":status", "200"), contentType]
    private static let okTrailersFields = [HeaderField("grpc-status", "0")]

    init(_ frames: FrameWriter) { self.frames = frames }

    func limitTable(to bytes: Int) { encoder.limitTable(to: bytes) }

    func write(_ request: OutgoingRequest, stream: UInt32) {
        frames.writeBlock(encode(request), stream: stream, endStream: false)
    }

    func write(_ repeated: inout RepeatedRequest, stream: UInt32) {
        if !encoder.mustAnnounceTable, let frame = repeated.frame(at: encoder.generation) {
            return frame.withUnsafeBytes { frames.writeAgain($0, stream: stream) }
        }
        let frame = cacheableFrame { write(repeated.request, stream: stream) }
        if let frame { repeated.keep(frame, at: encoder.generation) }
    }

    /// Writes the head of a successful gRPC response.
    func writeReplyHead(stream: UInt32) {
        if blocks.head.generation == encoder.generation, !encoder.mustAnnounceTable {
            blocks.head.withUnsafeBytes { frames.writeAgain($0, stream: stream) }
        } else if let frame = write(Self.replyHeadFields, stream: stream, endStream: false) {
            blocks.head.keep(frame, at: encoder.generation)
        }
    }

    func writeHead(status: Int, _ fields: [HeaderField], stream: UInt32, endStream: Bool) {
        var block: [UInt8] = []
        encoder.begin(into: &block)
        encoder.encode(HeaderField(":status", ByteSlice("\(status)")), .none, into: &block)
        for field in fields { encoder.encode(field, .none, into: &block) }
        frames.writeBlock(block, stream: stream, endStream: endStream)
    }

    /// Writes gRPC trailers, in the trailers-only form unless `isHeadSent`.
    func writeTrailers(
        _ status: GRPCStatusCode,
        _ message: String,
        extra: [HeaderField],
        stream: UInt32,
        isHeadSent: Bool
    ) {
        if status == .ok, message.isEmpty, isHeadSent { return writeOKTrailers(stream: stream) }
        var block: [UInt8] = []
        encoder.begin(into: &block)
        if !isHeadSent {
            encoder.indexed(StaticHeaders.status200, into: &block)
            encoder.encode(Self.contentType, .incremental, into: &block)
        }
        let number = ByteSlice("\(status.rawValue)")
        encoder.encode(HeaderField("grpc-status", number), .incremental, into: &block)
        if !message.isEmpty {
            let text = PercentEncoding.encode(message)
            encoder.encode(HeaderField("grpc-message", text), .none, into: &block)
        }
        for field in extra { encoder.encode(field, .none, into: &block) }
        frames.writeBlock(block, stream: stream, endStream: true)
    }

    private func writeOKTrailers(stream: UInt32) {
        if blocks.okTrailers.generation == encoder.generation, !encoder.mustAnnounceTable {
            blocks.okTrailers.withUnsafeBytes { frames.writeAgain($0, stream: stream) }
        } else if let frame = write(Self.okTrailersFields, stream: stream, endStream: true) {
            blocks.okTrailers.keep(frame, at: encoder.generation)
        }
    }

    /// Writes indexed fields, and returns the frame if it can be cached.
    private func write(_ fields: [HeaderField], stream: UInt32, endStream: Bool) -> [UInt8]? {
        cacheableFrame {
            var block: [UInt8] = []
            encoder.begin(into: &block)
            for field in fields { encoder.encode(field, .incremental, into: &block) }
            frames.writeBlock(block, stream: stream, endStream: endStream)
        }
    }

    /// Returns what `write` wrote, if that is a single frame and left the table unchanged.
    private func cacheableFrame(_ write: () -> Void) -> [UInt8]? {
        let (start, generation) = (frames.count, encoder.generation)
        let announcesTable = encoder.mustAnnounceTable
        write()
        guard !announcesTable, encoder.generation == generation,
            frames.count - start <= FrameHeader.byteCount + HTTP2Limits.frameBytesMax
        else { return nil }
        return frames.bytes(from: start)
    }

    private func encode(_ request: OutgoingRequest) -> [UInt8] {
        var block: [UInt8] = []
        block.reserveCapacity(64)
        encoder.begin(into: &block)
        encoder.indexed(StaticHeaders.methodPost, into: &block)
        encoder.indexed(
            request.isSecure ? StaticHeaders.schemeHTTPS : StaticHeaders.schemeHTTP,
            into: &block
        )
        encoder.encode(HeaderField(":path", request.path), .incremental, into: &block)
        encoder.encode(HeaderField(":authority", request.authority), .incremental, into: &block)
        for field in Self.requestFields { encoder.encode(field, .incremental, into: &block) }
        if let timeout = request.timeoutNanoseconds {
            let text = ByteSlice(GRPCTimeout.text(nanoseconds: timeout))
            encoder.encode(HeaderField("grpc-timeout", text), .none, into: &block)
        }
        for field in request.fields { encoder.encode(field, .incremental, into: &block) }
        for field in request.secrets { encoder.encode(field, .never, into: &block) }
        return block
    }
}
