public import MartletBytes
public import MartletCompression
public import MartletReplication
public import MartletStreams
internal import Synchronization

/// Charges decompressed batches to a pool; those that it has no room for are held by one thread at a time.
///
/// Such a batch waits instead of being rejected, so every node accepts the same batches. It waits only for
/// other batches, never for a client. A batch does not state its size, so it is first decompressed within a
/// sixteenth of what the pool has free.
public final class DecompressionGate: Sendable {
    /// The gate of all threads that validate, compact, upload or search batches.
    public static let shared = DecompressionGate()

    /// The largest batch that a producer sends by default, which never waits.
    private static let concurrentBytesMin = 1 << 20

    private let pools = Mutex(MemoryPools())
    private let turn = Mutex(())

    public init() {}

    public func charge(to pools: MemoryPools) { self.pools.withLock { $0 = pools } }

    /// Runs `body` with the limit for its batches, and again with `fullLimit` if that was too low.
    ///
    /// It blocks only if a batch `isCompressed`. `body` must not use the gate, and its result must not share a
    /// decompressed batch.
    public func run<Value: Sendable, Failure: Error>(
        isCompressed: Bool = true,
        upTo fullLimit: Int = MartletCompression.Limits.payloadBytesMax,
        _ body: (_ limit: Int) throws(Failure) -> Value,
        isTooLarge: (Failure) -> Bool
    ) throws(Failure) -> Value {
        guard isCompressed else { return try body(fullLimit) }
        let pools = pools.withLock { $0 }
        func attempt(_ limit: Int) throws(Failure) -> Value {
            // Compacting or renumbering a batch copies it.
            let byteCount = min(2 * limit, pools.largeWorkBytes)
            pools.requests.add(byteCount)
            defer { pools.requests.add(-byteCount) }
            return try body(limit)
        }
        let limit = min(fullLimit, max(pools.requests.freeBytes / 16, Self.concurrentBytesMin))
        do {
            return try attempt(limit)
        } catch {
            guard limit < fullLimit, isTooLarge(error) else { throw error }
        }
        return try turn.withLock { (_) throws(Failure) in try attempt(fullLimit) }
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
        try DecompressionGate.shared.run {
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
            return try DecompressionGate.shared.run(isCompressed: isCompressed) {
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
