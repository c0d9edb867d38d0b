import MartletBytes
import MartletCompression
import MartletSegments
import MartletStreams
import Synchronization
import Testing

@Suite struct DecompressionGateTests {
    private let gate = DecompressionGate()
    private let batch: ByteSlice

    init() throws {
        gate.allowConcurrent(bytesMax: 1_000)
        let records = ByteSlice([UInt8](repeating: 0, count: 1_000_000))
        batch = try #require(CompressionCodec.gzip.compressed(records))
    }

    /// Returns the decompressed size, or nil if the bytes are invalid.
    private func decompress(_ bytes: ByteSlice, onAttempt: (_ limit: Int) -> Void) -> Int? {
        try? gate.run { (limit) throws(CompressionError) in
            onAttempt(limit)
            return try CompressionCodec.gzip.decompressed(bytes, limit: limit).count
        } isTooLarge: {
            $0 != .malformed(.gzip)
        }
    }

    @Test func onlyALargeBatchIsRepeated() throws {
        let small = try #require(CompressionCodec.gzip.compressed("abc"))
        for (bytes, count, limits): (ByteSlice, Int?, [Int]) in [
            (small, 3, [1_000]), ("garbage", nil, [1_000]), (batch, 1_000_000, [1_000, 64 << 20]),
        ] {
            var attempts: [Int] = []
            let result = decompress(bytes) { attempts.append($0) }
            #expect(result == count && attempts == limits)
        }
    }

    @Test func largeBatchesTakeTurns() async {
        let overlaps = await withTaskGroup(of: Bool.self) { [gate, batch] tasks in
            let running = Counter()
            for _ in 0..<8 {
                tasks.addTask {
                    let overlaps = try? gate.run { (limit) throws(CompressionError) in
                        if limit == 1_000 { throw .tooLarge(limit: limit) }
                        let others = running.value.add(1, ordering: .relaxed).oldValue
                        defer { running.value.subtract(1, ordering: .relaxed) }
                        _ = try CompressionCodec.gzip.decompressed(batch, limit: limit)
                        return others > 0
                    } isTooLarge: { _ in
                        true
                    }
                    return overlaps ?? true
                }
            }
            return await tasks.reduce(false) { $0 || $1 }
        }
        #expect(!overlaps)
    }

    private final class Counter: Sendable { let value = Atomic(0) }
}
