import MartletController
import MartletModel
import Testing

@testable import MartletNodeRuntime

/// A model shard that runs late whenever it admits more than its capacity in a tick.
struct LoadShedderTests {
    private typealias Demand = (tenant: UInt32, priority: RequestPriority, units: Int)

    /// Returns the mean work admitted per tick for each demand, once the shedder has settled.
    private func run(_ demands: [Demand], capacity: Int, _ shedder: inout LoadShedder) -> [Int] {
        var totals = demands.map { _ in 0 }
        for tick in 0..<300 {
            var admitted = 0
            for (index, demand) in demands.enumerated() {
                let load = shedder.load(of: TenantID(demand.tenant))
                for _ in 0..<demand.units / 10 {
                    guard !shedder.isExhausted(load, demand.priority) else {
                        shedder.reject(10, load, demand.priority)
                        continue
                    }
                    load.add(10, demand.priority)
                    admitted += 10
                    if tick >= 100 { totals[index] += 10 }
                }
            }
            shedder.tick(lateness: admitted > capacity ? 30_000_000 : 0)
        }
        return totals.map { $0 / 200 }
    }

    @Test func aNoisyTenantLosesOnlyItsExcess() {
        var shedder = LoadShedder()
        let demands: [Demand] =
            [(0, .interactive, 10_000)] + (1...9).map { ($0, .interactive, 100) }
        let served = run(demands, capacity: 2_000, &shedder)
        #expect(served.dropFirst().allSatisfy { $0 == 100 })
        #expect((1_800...2_200).contains(served.reduce(0, +)))
    }

    @Test func aModestTenantsBurstIsNotShedHoweverSmallTheBudget() {
        var shedder = LoadShedder()
        let demands: [Demand] = [(0, .interactive, 2_000), (1, .interactive, 100)]
        #expect(run(demands, capacity: 0, &shedder) == [LoadShedder.shareMin, 100])
        let load = shedder.load(of: TenantID(1))
        for (burst, isShed) in [(1_000, false), (10_000, true)] {
            load.add(burst, .interactive)
            #expect(shedder.isExhausted(load, .interactive) == isShed)
        }
    }

    @Test func greedyTenantsGetEqualShares() {
        var shedder = LoadShedder()
        let served = run([(1, .interactive, 9_000), (2, .bulk, 3_000)], capacity: 2_000, &shedder)
        #expect(abs(served[0] - served[1]) <= 20)
    }

    @Test func bulkWorkIsShedFirstEvenIfItArrivesFirst() {
        var shedder = LoadShedder()
        let served = run([(1, .bulk, 9_000), (1, .interactive, 1_000)], capacity: 2_000, &shedder)
        #expect(served[1] >= 980)
        #expect((700...1_200).contains(served[0]))
    }

    @Test func sheddingEndsWithTheOverload() {
        var shedder = LoadShedder()
        _ = run([(1, .bulk, 9_000)], capacity: 2_000, &shedder)
        let load = shedder.load(of: TenantID(1))
        load.add(9_000, .bulk)
        #expect(shedder.isShedding && !shedder.isExhausted(load, .control))
        #expect(run([(1, .bulk, 1_500)], capacity: 2_000, &shedder) == [1_500])
        #expect(!shedder.isShedding)
    }

    @Test func aSlowShardWithLittleWorkShedsNothing() {
        var shedder = LoadShedder()
        #expect(run([(1, .bulk, 50)], capacity: 0, &shedder) == [50])
    }
}
