import MartletGroups
import MartletNodeRuntime
import Testing

@Suite struct LargeWorkTests {
    /// The pool for requests has 104 MiB while nothing else is resident.
    private let pools = MemoryPools(totalBytes: 128 << 20)
    private let budget: LargeWorkQueue

    init() { budget = LargeWorkQueue(in: pools) }

    private func lease(_ mebibytes: Int) async -> QueuedBudget.Lease {
        await budget.lease(mebibytes << 20)
    }

    @Test func workRunsTogetherOnlyIfAllOfItFits() async {
        var held = [await lease(64), await lease(30)]
        #expect(pools.requests.usedBytes == 94 << 20)
        let large = Task { _ = await lease(64) }
        while budget.waitingCount < 1 { await Task.yield() }
        // It would fit, but must not overtake.
        let small = Task { _ = await lease(1) }
        while budget.waitingCount < 2 { await Task.yield() }
        held.removeLast()
        #expect(budget.waitingCount == 2)
        held.removeLast()
        for task in [large, small] { await task.value }
        #expect(budget.waitingCount == 0)
    }

    @Test func workThatIsAloneRunsOnAFullNode() async {
        pools.rebalance(residentBytes: 500 << 20)
        withExtendedLifetime(await lease(64)) { #expect(pools.requests.usedBytes == 64 << 20) }
        #expect(pools.requests.usedBytes == 0)
    }
}
