internal import MartletBytes
internal import MartletCCodecs
internal import MartletRecords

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
        guard bytes.count >= headByteCount, bytes[0..<magic.count] == magic else {
            return try block(bytes, room: limit, limit: limit)
        }
        var reader = ByteReader(bytes[headByteCount..<bytes.count])
        var output = ByteWriter()
        while !reader.isAtEnd {
            let block = try self.block(next(&reader), room: limit - output.count, limit: limit)
            // The usual case is a single block.
            if reader.isAtEnd, output.count == 0 { return block }
            output.slice(block)
        }
        return output.slice
    }

    private static func next(_ reader: inout ByteReader) throws(CompressionError) -> ByteSlice {
        do throws(DecodeError) {
            return try reader.slice(Int(try reader.integer(UInt32.self).byteSwapped))
        } catch {
            throw .malformed(.snappy)
        }
    }

    private static func block(
        _ bytes: ByteSlice,
        room: Int,
        limit: Int
    ) throws(CompressionError) -> ByteSlice {
        var length = 0
        let status = bytes.withUnsafeBytes {
            snappy_uncompressed_length($0.baseAddress, $0.count, &length)
        }
        guard status == SNAPPY_OK, length <= expansionMax * bytes.count else {
            throw .malformed(.snappy)
        }
        guard length <= room else { throw .tooLarge(limit: limit) }
        let output = ByteSlice(capacity: length) { output in
            bytes.withUnsafeBytes { input in
                var written = output.count
                let status = snappy_uncompress(
                    input.baseAddress,
                    input.count,
                    output.baseAddress,
                    &written
                )
                return status == SNAPPY_OK ? written : nil
            }
        }
        guard let output else { throw .malformed(.snappy) }
        return output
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
