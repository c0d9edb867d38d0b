import MartletStorage
import Testing

@Suite struct CompactionMemoryTests {
    private let pools = MemoryPools(totalBytes: 128 << 20)

    private func reserve(recordCount: Int = 1 << 40) -> CompactionMemory {
        CompactionMemory(recordCount: recordCount, keysMax: 1 << 20, in: pools.requests)
    }

    @Test func aShortLogReservesLittle() {
        withExtendedLifetime(reserve(recordCount: 10)) {
            #expect(pools.requests.usedBytes == 1_000 && $0.keysMax > 200_000)
        }
        #expect(pools.requests.usedBytes == 0)
    }

    @Test func concurrentPassesStayWithinThePool() {
        withExtendedLifetime((0..<8).map { _ in reserve() }) { passes in
            #expect(passes[7].keysMax < passes[0].keysMax / 4)
            #expect(pools.requests.usedBytes == passes.reduce(0) { $0 + 100 * $1.keysMax })
            #expect(pools.requests.freeBytes > 0)
        }
    }

    @Test func aFullNodeStillCompacts() {
        pools.rebalance(residentBytes: 500 << 20)
        #expect(reserve().keysMax == MemoryPool.useBytesMin / 100)
    }
}
