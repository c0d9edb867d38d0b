import MartletController
import MartletModel
import Testing

@testable import MartletNodeRuntime

@Suite struct ConnectionSlotTests {
    private let budget = SharedBudget(limit: 10)

    private func slots(_ count: Int, of holder: BudgetHolder) -> [ConnectionSlot] {
        (0..<count).map { _ in ConnectionSlot(in: budget, for: holder, at: .zero) }
    }

    @Test(arguments: [BudgetHolder.soleTenant, .admin, .unauthenticated])
    func otherConnectionsLeaveATenantItsShare(holder: BudgetHolder) {
        var all = slots(30, of: holder)
        let admitted = all.indices.count { all[$0].assign(to: .tenant(.default)) }
        #expect(admitted == 5)
    }

    @Test func onlyConnectionsWithoutALoginAreEvicted() {
        let held = slots(11, of: .soleTenant) + slots(5, of: .unauthenticated)
        #expect(!ConnectionSlot.mustEvict(from: budget))
        let all = held + slots(1, of: .unauthenticated)
        #expect(all.count { $0.isEvicted(at: .zero) } == 0)
        #expect(all.count { $0.isEvicted(at: .zero + ConnectionSlot.loginNanoseconds) } == 6)
    }
}
