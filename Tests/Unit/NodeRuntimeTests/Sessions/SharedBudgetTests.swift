import MartletController
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@Suite struct SharedBudgetTests {
    private let first = BudgetHolder.tenant(TenantID(1))
    private let second = BudgetHolder.tenant(TenantID(2))

    @Test func eachHolderLeavesRoomForTheNext() {
        let budget = SharedBudget(limit: 64)
        let holders = [first, second, .unauthenticated, .soleTenant, .admin]
        var leases = holders.map { holder in (0..<100).compactMap { _ in budget.lease(for: holder) }
        }
        #expect(leases.map(\.count) == [32, 16, 8, 8, 8])
        leases = []
        #expect(holders.map(budget.available(to:)) == [32, 32, 32, 64, 64])
    }

    @Test func budgetsOfOnePoolDoNotAddUp() {
        let pools = MemoryPools(totalBytes: 256 << 20)
        pools.rebalance(residentBytes: 208 << 20)
        let flooded = SharedBudget(limit: 32 << 20, in: pools.connections)
        let other = SharedBudget(limit: 32 << 20, in: pools.connections)
        let part = SharedBudget(limit: 16 << 20, partOf: other)
        flooded.add(16 << 20, for: .soleTenant)
        #expect(!flooded.reserve(for: .soleTenant))
        let sizes: [Int] = [
            pools.connections.usedBytes, other.limit, other.available(to: first), part.limit,
        ]
        #expect(sizes.map { $0 >> 20 } == [16, 8, 4, 4])
        flooded.add(-flooded.used, for: .soleTenant)
        #expect(other.limit == 16 << 20)
    }

    @Test func anAccountKeepsItsHoldersApart() {
        var account = BudgetAccount(SharedBudget(limit: 100))
        for (bytes, holder) in [(30, first), (5, second), (-10, first)] {
            account.add(bytes, for: holder)
        }
        #expect(
            [account.held(by: first), account.held(by: second), account.usedBytes] == [20, 5, 25]
        )
    }

    @Test func aTenantsJobsWaitOnlyForItsOwn() {
        let gate = JobGate(limit: 4)
        var started: [Int] = []
        for (job, holder) in [first, first, first, first, first, second].enumerated() {
            gate.submit(for: holder) {
                if job != 2 { started.append(job) }
                return job != 2
            }
        }
        gate.finish(for: second)
        gate.finish(for: first)
        #expect(started == [0, 1, 5, 3])
    }

    @Test func aGateCanLimitASoleTenant() {
        let gate = JobGate(limit: 4, limitsSoleTenant: true)
        var startedCount = 0
        for _ in 0..<10 {
            gate.submit(for: .soleTenant) {
                startedCount += 1
                return true
            }
        }
        #expect(startedCount == 4)
        gate.finish(for: .soleTenant)
        #expect(startedCount == 5)
    }

    @Test func aGroupIDCannotChargeAnotherTenant() {
        let tenants = [TenantID.default, TenantID(7), TenantID(4_321)]
        let forged = TenantID(9).qualify(id: "1")
        #expect(tenants.map { TenantID(owning: $0.qualify(id: forged)) } == tenants)
    }
}
