internal import MartletCCodecs
internal import MartletModel

/// The LZ4 frame format, by liblz4.
enum LZ4 {
    static func decompressed(
        _ bytes: ByteSlice,
        limit: Int
    ) throws(CompressionError) -> ByteSlice {
        var context: OpaquePointer?
        guard LZ4F_isError(LZ4F_createDecompressionContext(&context, UInt32(LZ4F_VERSION))) == 0
        else { throw .malformed(.lz4) }
        defer { LZ4F_freeDecompressionContext(context) }
        return try CompressionCodec.lz4.decoded(bytes, limit: limit) { input, output in
            var read = input.count
            var written = output.count
            let hint = LZ4F_decompress(
                context,
                output.baseAddress,
                &written,
                input.baseAddress,
                &read,
                nil
            )
            guard LZ4F_isError(hint) == 0 else { return .failed }
            return hint == 0
                ? .ended(read: read, written: written) : .went(read: read, written: written)
        }
    }

    /// Whether a valid frame has the block independence flag, bit 5 of the byte after the magic number.
    static func hasIndependentBlocks(_ bytes: ByteSlice) -> Bool {
        bytes.count > 4 && bytes[4] & 0x20 != 0
    }

    static func compressed(_ bytes: ByteSlice, level: Int32?) -> ByteSlice? {
        var preferences = LZ4F_preferences_t()
        // Java's clients read no others.
        preferences.frameInfo.blockMode = LZ4F_blockIndependent
        // Kafka uses the fast compressor at its default level, 9, and LZ4 HC at every other level.
        // In liblz4, HC starts at level 3.
        if let level, level != 9 { preferences.compressionLevel = max(level, 3) }
        let capacity = LZ4F_compressFrameBound(bytes.count, &preferences)
        return ByteSlice(capacity: capacity) { output in
            let written = bytes.withUnsafeBytes { input in
                LZ4F_compressFrame(
                    output.baseAddress,
                    output.count,
                    input.baseAddress,
                    input.count,
                    &preferences
                )
            }
            return LZ4F_isError(written) == 0 ? written : nil
        }
    }
}
