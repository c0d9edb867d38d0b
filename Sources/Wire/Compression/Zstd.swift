internal import MartletCCodecs
internal import MartletModel

/// RFC 8878, by libzstd.
enum Zstd {
    /// At once, not as a stream: a stream's decoder would make room for a window of whatever size a
    /// head asks for.
    static func decompressed(
        _ bytes: ByteSlice,
        limit: Int
    ) throws(CompressionError) -> ByteSlice {
        // The length that the head says, or what the frame's blocks can hold, 128 KiB each.
        let length = bytes.withUnsafeBytes { ZSTD_decompressBound($0.baseAddress, $0.count) }
        guard !bytes.isEmpty, length != ZSTD_CONTENTSIZE_ERROR else { throw .malformed(.zstd) }
        let output = ByteSlice(capacity: Int(min(length, UInt64(limit)))) { output in
            let written = bytes.withUnsafeBytes { input in
                ZSTD_decompress(output.baseAddress, output.count, input.baseAddress, input.count)
            }
            return ZSTD_isError(written) == 0 ? written : nil
        }
        guard let output else {
            throw length > UInt64(limit) ? .tooLarge(limit: limit) : .malformed(.zstd)
        }
        return output
    }

    static func isSingleFrame(_ bytes: ByteSlice) -> Bool {
        bytes.withUnsafeBytes { ZSTD_findFrameCompressedSize($0.baseAddress, $0.count) == $0.count }
    }

    /// Whether the frame declares a window of at most 128 MiB, the default limit of streaming decoders.
    static func hasDefaultWindow(_ bytes: ByteSlice) -> Bool {
        // RFC 8878, 3.1.1.1: a single-segment frame has no window descriptor; its window is its content.
        let singleSegmentFlag: UInt8 = 0x20
        let descriptorMax: UInt8 = (27 - 10) << 3
        return bytes.count > 5 && (bytes[4] & singleSegmentFlag != 0 || bytes[5] <= descriptorMax)
    }

    static func compressed(_ bytes: ByteSlice, level: Int32?) -> ByteSlice? {
        ByteSlice(capacity: ZSTD_compressBound(bytes.count)) { output in
            let written = bytes.withUnsafeBytes { input in
                ZSTD_compress(
                    output.baseAddress,
                    output.count,
                    input.baseAddress,
                    input.count,
                    // Clients' own level, which is zstd's default, too.
                    level ?? 3
                )
            }
            return ZSTD_isError(written) == 0 ? written : nil
        }
    }
}
