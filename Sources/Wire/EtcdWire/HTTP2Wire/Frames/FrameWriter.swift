internal import MartletModel

/// Serializes frames into a connection's output buffer; flow control is up to the caller.
final class FrameWriter {
    private var output: [UInt8] = []

    /// The largest frame payload to send.
    var frameBytesMax = HTTP2Limits.frameBytesMax

    private static let initialCapacity = 256

    init(sendsPreface: Bool) {
        output.reserveCapacity(Self.initialCapacity)
        if sendsPreface { output.append(contentsOf: HTTP2Connection.preface) }
    }

    var count: Int { output.count }

    /// Copies what was written since `count` was `start`.
    func bytes(from start: Int) -> [UInt8] { Array(output[start...]) }

    func take() -> [UInt8] { exchange(&output, with: []) }

    /// Lends the output to `body`, which may write more, and keeps its storage for reuse.
    func drain(_ body: (UnsafeRawBufferPointer) -> Void) {
        var taken = take()
        taken.withUnsafeBytes(body)
        guard output.isEmpty, taken.capacity <= HTTP2Limits.outputBytesKept else { return }
        taken.removeAll(keepingCapacity: true)
        swap(&taken, &output)
    }

    func writeSettings(_ parameters: [(SettingsParameter, Int)], flags: FrameFlags = []) {
        writeFrameHeader(.settings, flags, stream: 0, length: 6 * parameters.count)
        for (name, value) in parameters {
            output.append(UInt8(truncatingIfNeeded: name.rawValue >> 8))
            output.append(UInt8(truncatingIfNeeded: name.rawValue))
            writeInteger(UInt32(clamping: value))
        }
    }

    func writeWindowUpdate(_ stream: UInt32, _ increment: Int) {
        writeFrameHeader(.windowUpdate, [], stream: stream, length: 4)
        writeInteger(UInt32(clamping: increment))
    }

    func writePing(_ payload: UInt64, isAcknowledgement: Bool) {
        writeFrameHeader(.ping, isAcknowledgement ? .acknowledge : [], stream: 0, length: 8)
        withUnsafeBytes(of: payload.bigEndian) { output.append(contentsOf: $0) }
    }

    func writeReset(_ stream: UInt32, _ code: HTTP2ErrorCode) {
        writeFrameHeader(.resetStream, [], stream: stream, length: 4)
        writeInteger(code.rawValue)
    }

    func writeGoAway(_ lastStream: UInt32, _ code: HTTP2ErrorCode, _ reason: String) {
        let text = reason.utf8.prefix(HTTP2Limits.goAwayTextBytesMax)
        writeFrameHeader(.goAway, [], stream: 0, length: 8 + text.count)
        writeInteger(lastStream)
        writeInteger(code.rawValue)
        output.append(contentsOf: text)
    }

    /// HEADERS, and CONTINUATION if the peer's frames are too small for the block.
    func writeBlock(_ block: [UInt8], stream: UInt32, endStream: Bool) {
        let ending: FrameFlags = endStream ? .endStream : []
        guard block.count > frameBytesMax else {
            writeFrameHeader(
                .headers,
                ending.union(.endHeaders),
                stream: stream,
                length: block.count
            )
            output.append(contentsOf: block)
            return
        }
        var rest = block[...]
        while !rest.isEmpty {
            let part = rest.prefix(frameBytesMax)
            rest = rest.dropFirst(part.count)
            let isFirst = part.startIndex == 0
            let flags: FrameFlags = rest.isEmpty ? .endHeaders : []
            writeFrameHeader(
                isFirst ? .headers : .continuation,
                isFirst ? flags.union(ending) : flags,
                stream: stream,
                length: part.count
            )
            output.append(contentsOf: part)
        }
    }

    /// Writes a cached frame for another stream.
    func writeAgain(_ frame: UnsafeRawBufferPointer, stream: UInt32) {
        let position = output.count + FrameHeader.streamOffset
        output.append(contentsOf: frame)
        output.withUnsafeMutableBytes {
            $0.storeBytes(of: stream.bigEndian, toByteOffset: position, as: UInt32.self)
        }
    }

    func writeData(_ bytes: ByteSlice, stream: UInt32, endStream: Bool) {
        writeFrameHeader(.data, endStream ? .endStream : [], stream: stream, length: bytes.count)
        bytes.withUnsafeBytes { output.append(contentsOf: $0) }
    }

    func writeData(_ count: Int, from outbox: Outbox, stream: UInt32, endStream: Bool) {
        writeFrameHeader(.data, endStream ? .endStream : [], stream: stream, length: count)
        outbox.move(count, into: &output)
    }

    /// Writes a gRPC message with its length prefix as one DATA frame.
    func writeMessage(_ message: ByteSlice, stream: UInt32, endStream: Bool) {
        let length = GRPCMessageReader.prefixBytes + message.count
        writeFrameHeader(.data, endStream ? .endStream : [], stream: stream, length: length)
        writePrefix(length: message.count)
        message.withUnsafeBytes { output.append(contentsOf: $0) }
    }

    enum EncodedMessage {
        /// A frame with this many payload bytes was written.
        case written(Int)

        /// Nothing was written.
        case tooLarge(ByteSlice)
    }

    /// Encodes a gRPC message in place, unless its frame's payload would exceed `limit`.
    func writeMessage(
        stream: UInt32,
        limit: Int,
        _ encode: (inout ByteWriter) -> Void
    ) -> EncodedMessage {
        let start = output.count
        writeFrameHeader(.data, [], stream: stream, length: 0)
        writePrefix(length: 0)
        let bodyStart = output.count
        output = Self.appending(to: take(), encode)
        let length = output.count - bodyStart
        guard length + GRPCMessageReader.prefixBytes <= limit else {
            let message = ByteSlice(bytes(from: bodyStart))
            output.removeLast(output.count - start)
            return .tooLarge(message)
        }
        patchLengths(at: start, message: length)
        return .written(length + GRPCMessageReader.prefixBytes)
    }

    private func writeFrameHeader(
        _ type: FrameType,
        _ flags: FrameFlags,
        stream: UInt32,
        length: Int
    ) {
        let word =
            UInt64(length) << 40 | UInt64(type.rawValue) << 32
            | UInt64(flags.rawValue) << 24 | UInt64(stream >> 8)
        let header = (word.bigEndian, UInt8(truncatingIfNeeded: stream))
        withUnsafeBytes(of: header) { bytes in
            output.append(
                contentsOf: UnsafeRawBufferPointer(rebasing: bytes[..<FrameHeader.byteCount])
            )
        }
    }

    /// Writes gRPC's prefix: a zero for an uncompressed message, and its length.
    private func writePrefix(length: Int) {
        withUnsafeBytes(of: (UInt64(length) << 24).bigEndian) { bytes in
            let prefix = UnsafeRawBufferPointer(rebasing: bytes[..<GRPCMessageReader.prefixBytes])
            output.append(contentsOf: prefix)
        }
    }

    private func writeInteger(_ number: UInt32) {
        withUnsafeBytes(of: number.bigEndian) { output.append(contentsOf: $0) }
    }

    /// Ends the writer's lifetime, so that the result is uniquely referenced.
    private static func appending(
        to bytes: consuming [UInt8],
        _ encode: (inout ByteWriter) -> Void
    ) -> [UInt8] {
        var writer = ByteWriter(appendingTo: bytes)
        encode(&writer)
        return writer.bytes
    }

    private func patchLengths(at start: Int, message length: Int) {
        let frame = UInt32(clamping: length + GRPCMessageReader.prefixBytes)
        let prefix = UInt32(clamping: length)
        output.withUnsafeMutableBytes { bytes in
            bytes[start] = UInt8(truncatingIfNeeded: frame >> 16)
            bytes[start + 1] = UInt8(truncatingIfNeeded: frame >> 8)
            bytes[start + 2] = UInt8(truncatingIfNeeded: frame)
            let position = start + FrameHeader.byteCount + 1
            bytes.storeBytes(of: prefix.bigEndian, toByteOffset: position, as: UInt32.self)
        }
    }
}
