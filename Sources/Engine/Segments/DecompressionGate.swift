public import MartletBytes
internal import MartletCompression
public import MartletStreams
internal import Synchronization

/// Bounds the memory of decompressed batches: those above a size are held by one thread at a time.
///
/// Such a batch waits instead of being rejected, so every node accepts the same batches. A batch does not
/// state its size, so it is first decompressed up to the limit for the others.
public final class DecompressionGate: Sendable {
    /// The gate of all threads that validate, compact, upload or search batches.
    public static let shared = DecompressionGate()

    private let concurrentBytesMax = Atomic(MartletCompression.Limits.payloadBytesMax)
    private let turn = Mutex(())

    public init() {}

    /// Sets the size up to which batches are decompressed without waiting.
    public func allowConcurrent(bytesMax: Int) {
        let limit = min(bytesMax, MartletCompression.Limits.payloadBytesMax)
        concurrentBytesMax.store(limit, ordering: .relaxed)
    }

    /// Runs `body` with the limit for its batches, and again with the full limit if that was too low.
    ///
    /// It may block. `body` must not use the gate, and its result must not share a decompressed batch.
    public func run<Value: Sendable, Failure: Error>(
        _ body: (_ limit: Int) throws(Failure) -> Value,
        isTooLarge: (Failure) -> Bool
    ) throws(Failure) -> Value {
        let (limit, fullLimit) = (
            concurrentBytesMax.load(ordering: .relaxed), MartletCompression.Limits.payloadBytesMax
        )
        do {
            return try body(limit)
        } catch {
            guard limit < fullLimit, isTooLarge(error) else { throw error }
        }
        return try turn.withLock { (_) throws(Failure) in try body(fullLimit) }
    }
}

extension StoredBatch {
    /// Passes the decompressed records to `body`, or nil if they are invalid, within the shared gate.
    public func withDecompressedPayload<Value: Sendable>(_ body: (ByteSlice?) -> Value) -> Value {
        do throws(CompressionError) {
            return try DecompressionGate.shared.run { (limit) throws(CompressionError) in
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
