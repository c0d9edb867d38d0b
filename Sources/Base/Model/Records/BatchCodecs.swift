/// Compression for modules that must build without the codec libraries; `Compression` provides `.system`.
public protocol BatchCodecs: Sendable {
    /// The batch's records as bytes; it throws if they are malformed or too large.
    func decompressedPayload(of batch: RecordBatch) throws -> ByteSlice

    /// Passes the batch's records to `body`, whose result must not share them, so that a node can bound them.
    func withDecompressedPayload<Value: Sendable>(
        of batch: RecordBatch,
        _ body: (ByteSlice) throws -> Value
    ) throws -> Value

    /// Nil if the library is out of memory.
    func compressed(_ bytes: ByteSlice, with codec: CompressionCodec) -> ByteSlice?
}

extension BatchCodecs {
    public func withDecompressedPayload<Value: Sendable>(
        of batch: RecordBatch,
        _ body: (ByteSlice) throws -> Value
    ) throws -> Value {
        try body(decompressedPayload(of: batch))
    }
}
