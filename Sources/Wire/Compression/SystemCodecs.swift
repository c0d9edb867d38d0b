public import MartletModel

/// The system's libraries, with the default levels.
public struct SystemCodecs: BatchCodecs {
    private let limit: Int

    /// `limit` is the most that one batch may decompress to.
    public init(limit: Int = Limits.payloadBytesMax) { self.limit = limit }

    public func decompressedPayload(of batch: RecordBatch) throws -> ByteSlice {
        try batch.decompressedPayload(limit: limit)
    }

    public func compressed(_ bytes: ByteSlice, with codec: CompressionCodec) -> ByteSlice? {
        codec.compressed(bytes)
    }
}

extension BatchCodecs where Self == SystemCodecs {
    public static var system: Self { SystemCodecs() }
}
