import MartletStorage
import Testing

/// A sixteenth of these pools is 16 MiB.
struct MemoryPoolsTests {
    private let pools = MemoryPools(totalBytes: 256 << 20)

    /// The limits of state, unflushed data, caches, connections and requests, in MiB.
    private func limits(resident: Int) -> [Int] {
        pools.rebalance(residentBytes: resident << 20)
        return pools.all.map { $0.limitBytes >> 20 }
    }

    @Test func poolsBorrowWhatIsFreeExceptForState() {
        #expect(limits(resident: 16) == [112, 208, 160, 208, 208])
    }

    @Test func fullPoolsLeaveASixteenthFree() {
        for (pool, share) in zip(pools.all, [112, 48, 0, 32, 16]) { pool.add(share << 20) }
        #expect(limits(resident: 0) == [112, 64, 0, 48, 32])
        pools.caches.add(32 << 20)
        #expect(limits(resident: 0) == [112, 48, 0, 32, 16])
    }

    @Test func cachesShrinkFirstAndThePoolsRecover() {
        for pool in pools.all { pool.add(32 << 20) }
        let ample = limits(resident: 160)
        #expect(ample == [112, 96, 48, 96, 96])
        #expect(limits(resident: 224) == [112, 48, 16, 32, 32])
        #expect(limits(resident: 256) == [112, 16, 0, 16, 16])
        #expect(limits(resident: 160) == ample)
    }

    @Test func aUseGetsWhatOthersLeaveUpToItsCap() {
        let (keys, groups) = (PoolCharge(to: pools.state), PoolCharge(to: pools.state))
        func limit(of charge: PoolCharge, upTo cap: Int, holding held: Int) -> Int {
            charge.limit(upTo: cap << 20, holding: held << 20) >> 20
        }
        #expect(limit(of: keys, upTo: 96, holding: 90) == 96)
        #expect(limit(of: groups, upTo: 64, holding: 20) == 22)
        #expect(limit(of: keys, upTo: 96, holding: 90) == 92)
        withExtendedLifetime(groups) {}
    }

    @Test func aFloodLeavesRoomForOtherPorts() {
        let pool = pools.connections
        _ = limits(resident: 208)
        let floods = (0..<3).map { _ in PoolCharge(to: pool) }
        for flood in floods { flood.set(flood.limit(upTo: 32 << 20, holding: 0)) }
        #expect(floods.map { $0.byteCount >> 20 } == [16, 8, 4])
        #expect(pool.usedBytes < pool.limitBytes)
    }

    @Test func memoryThatCannotBeFreedStopsNoUse() {
        #expect(limits(resident: 1_000) == [112, 0, 0, 0, 0])
        #expect(pools.requests.limit(upTo: 64 << 20, held: 0) == 8 << 20)
        #expect(pools.connections.limit(upTo: 16 << 20, held: 0) == MemoryPool.useBytesMin)
        #expect(pools.caches.limit(upTo: 1_000, held: 0) == 1_000)
    }

    @Test func aChargeEndsWithItsOwner() {
        withExtendedLifetime(PoolCharge(100, to: pools.requests)) {
            #expect(pools.requests.usedBytes == 100)
        }
        #expect(pools.requests.usedBytes == 0)
    }
}
