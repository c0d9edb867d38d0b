internal import MartletCCodecs
internal import MartletModel

/// Plain snappy, as librdkafka writes it, and the frames of snappy-java, which Java's clients and some
/// others put around it: a head of sixteen bytes, then blocks, each behind its length, big-endian.
enum Snappy {
    private static let magic = ByteSlice([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00])

    /// The magic, a version and the oldest version that reads it.
    private static let headByteCount = 16

    /// A copy of 64 bytes takes three: more than 22 bytes for each cannot come out.
    private static let expansionMax = 22

    static func decompressed(
        _ bytes: ByteSlice,
        limit: Int
    ) throws(CompressionError) -> ByteSlice {
        var length = 0
        try forEachBlock(of: bytes) { (block) throws(CompressionError) in
            length += try self.length(of: block)
            guard length <= limit else { throw .tooLarge(limit: limit) }
        }
        let output = ByteSlice(capacity: length) { output in
            var count = 0
            let isDone: Void? = try? forEachBlock(of: bytes) { (block) throws(CompressionError) in
                var written = output.count - count
                let status = block.withUnsafeBytes {
                    snappy_uncompress(
                        $0.baseAddress,
                        $0.count,
                        output.baseAddress?.advanced(by: count),
                        &written
                    )
                }
                guard status == SNAPPY_OK else { throw .malformed(.snappy) }
                count += written
            }
            return isDone.map { count }
        }
        guard let output else { throw .malformed(.snappy) }
        return output
    }

    private static func forEachBlock(
        of bytes: ByteSlice,
        _ body: (ByteSlice) throws(CompressionError) -> Void
    ) throws(CompressionError) {
        guard bytes.count >= headByteCount, bytes[0..<magic.count] == magic else {
            return try body(bytes)
        }
        var reader = ByteReader(bytes[headByteCount..<bytes.count])
        while !reader.isAtEnd { try body(next(&reader)) }
    }

    private static func next(_ reader: inout ByteReader) throws(CompressionError) -> ByteSlice {
        do throws(DecodeError) {
            return try reader.slice(Int(try reader.integer(UInt32.self).byteSwapped))
        } catch {
            throw .malformed(.snappy)
        }
    }

    private static func length(of bytes: ByteSlice) throws(CompressionError) -> Int {
        var length = 0
        let status = bytes.withUnsafeBytes {
            snappy_uncompressed_length($0.baseAddress, $0.count, &length)
        }
        guard status == SNAPPY_OK, length <= expansionMax * bytes.count else {
            throw .malformed(.snappy)
        }
        return length
    }

    /// Without frames, which all clients read.
    static func compressed(_ bytes: ByteSlice) -> ByteSlice? {
        ByteSlice(capacity: snappy_max_compressed_length(bytes.count)) { output in
            bytes.withUnsafeBytes { input in
                var written = output.count
                let status = snappy_compress(
                    input.baseAddress,
                    input.count,
                    output.baseAddress,
                    &written
                )
                return status == SNAPPY_OK ? written : nil
            }
        }
    }
}
