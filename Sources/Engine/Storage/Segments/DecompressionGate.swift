public import MartletCompression
public import MartletModel
internal import MartletStreams

/// Bounds the decompressed batches of all threads that validate, compact, upload or search them.
public enum DecompressionGate {
    public static let shared = WorkGate()

    /// Runs `body` with the limit for its batches, and again with `fullLimit` if that was too low.
    ///
    /// It blocks only if a batch `isCompressed`. The result must not share a decompressed batch.
    public static func run<Value: Sendable, Failure: Error>(
        isCompressed: Bool = true,
        upTo fullLimit: Int = MartletCompression.Limits.payloadBytesMax,
        _ body: (_ limit: Int) throws(Failure) -> Value,
        isTooLarge: (Failure) -> Bool
    ) throws(Failure) -> Value {
        guard isCompressed else { return try body(fullLimit) }
        return try shared.run(upTo: fullLimit, body, isTooLarge: isTooLarge)
    }
}

/// The system's codecs, which rewrite a batch within the shared gate.
public struct GatedCodecs: BatchCodecs {
    public init() {}

    public func decompressedPayload(of batch: RecordBatch) throws -> ByteSlice {
        try batch.decompressedPayload()
    }

    public func withDecompressedPayload<Value: Sendable>(
        of batch: RecordBatch,
        _ body: (ByteSlice) throws -> Value
    ) throws -> Value {
        try DecompressionGate.run {
            try body(batch.decompressedPayload(limit: $0))
        } isTooLarge: { (error: any Error) in
            if case CompressionError.tooLarge = error { true } else { false }
        }
    }

    public func compressed(_ bytes: ByteSlice, with codec: CompressionCodec) -> ByteSlice? {
        codec.compressed(bytes)
    }
}

extension StoredBatch {
    /// Passes the decompressed records to `body`, or nil if they are invalid, within the shared gate.
    public func withDecompressedPayload<Value: Sendable>(_ body: (ByteSlice?) -> Value) -> Value {
        let isCompressed = header?.attributes.codec != CompressionCodec.none
        do throws(CompressionError) {
            return try DecompressionGate.run(isCompressed: isCompressed) {
                (limit) throws(CompressionError) in
                body(try decompressedPayload(limit: limit))
            } isTooLarge: {
                if case .tooLarge = $0 { true } else { false }
            }
        } catch {
            return body(nil)
        }
    }

    /// Returns this batch with the `maxTimestamp` of its records, if its header left that unset.
    public func resolvingMaxTimestamp() -> StoredBatch {
        guard hasUnsetMaxTimestamp else { return self }
        return withDecompressedPayload { resolvingMaxTimestamp(from: $0 ?? .empty) }
    }
}
