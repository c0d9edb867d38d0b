public import MartletBytes

/// Compression for modules that must build without the codec libraries; `Compression` provides `.system`.
public protocol BatchCodecs: Sendable {
    /// The batch's records as bytes; it throws if they are malformed or too large.
    func decompressedPayload(of batch: RecordBatch) throws -> ByteSlice

    /// Nil if the library is out of memory.
    func compressed(_ bytes: ByteSlice, with codec: CompressionCodec) -> ByteSlice?
}
