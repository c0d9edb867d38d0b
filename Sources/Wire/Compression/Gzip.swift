internal import MartletCCodecs
internal import MartletModel

/// RFC 1952, by zlib.
enum Gzip {
    /// The largest window, and a gzip head rather than zlib's own (zlib.h, `inflateInit2`).
    private static let windowBits: Int32 = 15 + 16

    /// zlib's own default for how much memory a compression takes.
    private static let memoryLevel: Int32 = 8

    static func decompressed(
        _ bytes: ByteSlice,
        limit: Int
    ) throws(CompressionError) -> ByteSlice {
        let stream = makeStream()
        defer { stream.deallocate() }
        guard inflateInit2_(stream, windowBits, ZLIB_VERSION, streamByteCount) == Z_OK else {
            throw .malformed(.gzip)
        }
        defer { inflateEnd(stream) }
        return try CompressionCodec.gzip.decoded(bytes, limit: limit) { input, output in
            connect(stream, input, output)
            let code = inflate(stream, Z_NO_FLUSH)
            let read = input.count - Int(stream.pointee.avail_in)
            let written = output.count - Int(stream.pointee.avail_out)
            if code == Z_STREAM_END, read < input.count {
                // Another member follows (RFC 1952, section 2.2).
                return inflateReset(stream) == Z_OK ? .went(read: read, written: written) : .failed
            }
            return switch code {
            case Z_OK, Z_BUF_ERROR: .went(read: read, written: written)
            case Z_STREAM_END: .ended(read: read, written: written)
            default: .failed
            }
        }
    }

    static func compressed(_ bytes: ByteSlice, level: Int32?) -> ByteSlice? {
        let stream = makeStream()
        defer { stream.deallocate() }
        let code = deflateInit2_(
            stream,
            level ?? Z_DEFAULT_COMPRESSION,
            Z_DEFLATED,
            windowBits,
            memoryLevel,
            Z_DEFAULT_STRATEGY,
            ZLIB_VERSION,
            streamByteCount
        )
        guard code == Z_OK else { return nil }
        defer { deflateEnd(stream) }
        let capacity = Int(deflateBound(stream, UInt(bytes.count)))
        return bytes.withUnsafeBytes { input in
            ByteSlice(capacity: capacity) { output in
                connect(stream, input, output)
                guard deflate(stream, Z_FINISH) == Z_STREAM_END else { return nil }
                return output.count - Int(stream.pointee.avail_out)
            }
        }
    }

    /// Whether the last member of a valid stream holds all `byteCount` bytes, going by its ISIZE field.
    static func isSingleMember(_ bytes: ByteSlice, holding byteCount: Int) -> Bool {
        var trailer = ByteReader(bytes[max(0, bytes.count - 4)..<bytes.count])
        return (try? trailer.integer(UInt32.self)) == UInt32(truncatingIfNeeded: byteCount)
    }

    private static let streamByteCount = Int32(MemoryLayout<z_stream>.size)

    /// With a place of its own: zlib's state knows it, so it must not move.
    private static func makeStream() -> UnsafeMutablePointer<z_stream> {
        let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
        stream.initialize(to: z_stream())
        return stream
    }

    private static func connect(
        _ stream: UnsafeMutablePointer<z_stream>,
        _ input: UnsafeRawBufferPointer,
        _ output: UnsafeMutableRawBufferPointer
    ) {
        // zlib does not write there, though its field's type allows it.
        let source = input.bindMemory(to: UInt8.self).baseAddress
        stream.pointee.next_in = UnsafeMutablePointer(mutating: source)
        stream.pointee.avail_in = UInt32(input.count)
        stream.pointee.next_out = output.bindMemory(to: UInt8.self).baseAddress
        stream.pointee.avail_out = UInt32(output.count)
    }
}
