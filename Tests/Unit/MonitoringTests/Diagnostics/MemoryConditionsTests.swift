import MartletController
import MartletFormats
import MartletNodeRuntime
import Testing

@testable import MartletMonitoring

struct MemoryConditionsTests {
    /// One tenant holds each percentage of a budget of its own.
    private func conditions(
        _ use: MemoryUse,
        _ percents: [Int],
        isShared: Bool = false
    ) -> [Condition] {
        let acme = TenantRecord(id: TenantID(1), name: "acme")
        let tenancy = Tenancy(
            requiresAuthentication: true,
            tenants: isShared ? [acme] : [],
            lastID: acme.id,
            version: 1
        )
        let gauges = percents.map { percent in
            let budget = SharedBudget(limit: 100)
            budget.add(percent, for: tenancy.holder(of: acme.id))
            return MemoryGauge(use, budget)
        }
        var image = MetadataImage()
        image.tenancy = tenancy
        return MemoryConditions.all(of: gauges, image)
    }

    @Test(arguments: MemoryUse.allCases) func everyBudgetIsNamedBeforeItIsFull(use: MemoryUse) {
        #expect(conditions(use, [79]).isEmpty && conditions(use, [39], isShared: true).isEmpty)
        #expect(conditions(use, [81]).map(\.severity) == [.warning])
        let full = conditions(use, [81, 100]) + conditions(use, [50], isShared: true)
        #expect(full.map(\.tenant) == [nil, "acme"])
        #expect(full.allSatisfy { $0.finding.hasPrefix("\(use.rawValue) fill") })
    }
}
