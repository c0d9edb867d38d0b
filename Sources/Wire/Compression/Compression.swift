public import MartletModel

// Compression: what Kafka's clients compress records with, for whoever must look into a batch.
//
// Every produced batch is decompressed once for validation, and recompressed if its topic names another
// codec. Time lookup and log compaction decompress stored batches.
//
//   Gzip     zlib; any member count             Snappy   plain, and in the frames of Java's clients
//   LZ4      frames of independent blocks       Zstd     any frame count
//
// The libraries are the system's, linked statically. What they are given is whatever a client sent:
// each says at most `limit` bytes, and memory grows with what really comes out, not with what a head
// promises.
//
// What is not here: dictionaries.

/// Why a payload cannot be decompressed.
public enum CompressionError: Error, Equatable, Sendable {
    /// It is not what the codec writes, ends early, or has more behind its end.
    case malformed(CompressionCodec)

    /// More than `limit` bytes would come out.
    case tooLarge(limit: Int)
}

extension CompressionCodec {
    /// What was compressed; the same bytes if nothing was.
    public func decompressed(
        _ bytes: ByteSlice,
        limit: Int = Limits.payloadBytesMax
    ) throws(CompressionError) -> ByteSlice {
        switch self {
        case .none: bytes
        case .gzip: try Gzip.decompressed(bytes, limit: limit)
        case .snappy: try Snappy.decompressed(bytes, limit: limit)
        case .lz4: try LZ4.decompressed(bytes, limit: limit)
        case .zstd: try Zstd.decompressed(bytes, limit: limit)
        }
    }

    /// As clients of every language read it; nil if the library finds no memory.
    ///
    /// `level` is on the scale of Kafka's `compression.<codec>.level`; nil selects Kafka's default.
    public func compressed(_ bytes: ByteSlice, level: Int32? = nil) -> ByteSlice? {
        switch self {
        case .none: bytes
        case .gzip: Gzip.compressed(bytes, level: level)
        case .snappy: Snappy.compressed(bytes)
        case .lz4: LZ4.compressed(bytes, level: level)
        case .zstd: Zstd.compressed(bytes, level: level)
        }
    }
}

extension RecordBatch {
    /// The records as bytes, decompressed if they were compressed.
    public func decompressedPayload(
        limit: Int = Limits.payloadBytesMax
    ) throws(CompressionError) -> ByteSlice {
        // A codec that there is not was refused when the batch was produced.
        let codec = header.attributes.codec ?? CompressionCodec.none
        return try codec.decompressed(payload, limit: limit)
    }
}

extension StoredBatch {
    /// The records as bytes, decompressed if they were compressed.
    public func decompressedPayload(
        limit: Int = Limits.payloadBytesMax
    ) throws(CompressionError) -> ByteSlice {
        let codec = header?.attributes.codec ?? CompressionCodec.none
        return try codec.decompressed(
            received[RecordBatchHeader.byteCount..<byteCount],
            limit: limit
        )
    }
}
