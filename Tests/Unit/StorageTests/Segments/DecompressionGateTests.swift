import MartletCompression
import MartletModel
import MartletStorage
import MartletStreams
import Synchronization
import Testing

@Suite struct DecompressionGateTests {
    private let gate = WorkGate()
    /// Its pool for requests has 8 MiB.
    private let pools = MemoryPools(totalBytes: 128 << 20)
    private let batch: ByteSlice

    init() throws {
        pools.rebalance(residentBytes: 104 << 20)
        gate.charge(to: pools)
        let records = ByteSlice([UInt8](repeating: 0, count: 2_000_000))
        batch = try #require(CompressionCodec.gzip.compressed(records))
    }

    /// Returns the decompressed size, or nil if the bytes are invalid.
    private func decompress(_ bytes: ByteSlice, onAttempt: (_ limit: Int) -> Void) -> Int? {
        try? gate.run(upTo: 64 << 20) { (limit) throws(CompressionError) in
            onAttempt(limit)
            #expect(pools.requests.usedBytes == min(2 * limit, 32 << 20))
            return try CompressionCodec.gzip.decompressed(bytes, limit: limit).count
        } isTooLarge: {
            $0 != .malformed(.gzip)
        }
    }

    @Test func onlyALargeBatchIsRepeated() throws {
        let small = try #require(CompressionCodec.gzip.compressed("abc"))
        for (bytes, count, limits): (ByteSlice, Int?, [Int]) in [
            (small, 3, [1 << 20]), ("garbage", nil, [1 << 20]),
            (batch, 2_000_000, [1 << 20, 64 << 20]),
        ] {
            var attempts: [Int] = []
            let result = decompress(bytes) { attempts.append($0) }
            #expect(result == count && attempts == limits)
            #expect(pools.requests.usedBytes == 0)
        }
    }

    @Test func theFirstAttemptFollowsThePool() {
        var attempts: [Int] = []
        for residentMiB in [0, 500] {
            pools.rebalance(residentBytes: residentMiB << 20)
            #expect(decompress(batch) { attempts.append($0) } == 2_000_000)
        }
        #expect(attempts == [13 << 19, 1 << 20, 64 << 20])
    }

    @Test func largeBatchesTakeTurns() async {
        let overlaps = await withTaskGroup(of: Bool.self) { [gate, batch] tasks in
            let running = Counter()
            for _ in 0..<8 {
                tasks.addTask {
                    let overlaps = try? gate.run(upTo: 64 << 20) {
                        (limit) throws(CompressionError) in
                        if limit == 1 << 20 { throw .tooLarge(limit: limit) }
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
