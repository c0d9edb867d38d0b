public import MartletBytes
public import MartletRecords

/// The system's libraries, with the default limit and levels.
public struct SystemCodecs: BatchCodecs {
    public func decompressedPayload(of batch: RecordBatch) throws -> ByteSlice {
        try batch.decompressedPayload()
    }

    public func compressed(_ bytes: ByteSlice, with codec: CompressionCodec) -> ByteSlice? {
        codec.compressed(bytes)
    }
}

extension BatchCodecs where Self == SystemCodecs {
    public static var system: Self { SystemCodecs() }
}
