import MartletController
import MartletNodeRuntime
import Testing

@Suite struct BufferQueueTests {
    /// A queue with a budget of 1,000 bytes, of which any claim gets 10 at once.
    private final class Bench {
        let budget = SharedBudget(limit: 1_000)
        var granted: [String] = []
        private var isScheduled = false
        private(set) lazy var queue = BufferQueue(
            BudgetAccount(budget),
            smallBytes: 10,
            leavesHeadroom: false
        ) { [unowned self] in isScheduled = true }

        func claim(_ name: String, for holder: BudgetHolder = .soleTenant) -> BufferQueue.Claim {
            let claim = BufferQueue.Claim(on: queue, for: holder)
            claim.onGrant = { [unowned self] in granted.append(name) }
            return claim
        }

        /// Returns a claim on the whole budget, and one that overdraws it by 100 bytes.
        func fill() -> (full: BufferQueue.Claim, overdrawn: BufferQueue.Claim) {
            let (full, overdrawn) = (claim("full"), claim("overdrawn"))
            #expect(full.reserve(1_000) && !full.isOverdrawn)
            #expect(overdrawn.reserve(100) && overdrawn.isOverdrawn)
            return (full, overdrawn)
        }

        /// Grants only if the queue has asked for that, and returns the claims that have got their memory.
        func runScheduled() -> [String] {
            while exchange(&isScheduled, with: false) { queue.grant() }
            return exchange(&granted, with: [])
        }
    }

    private let bench = Bench()

    @Test func anOverdraftKnowsWhoseClaimsItDelays() {
        let (_, overdrawn) = bench.fill()
        #expect(!bench.claim("own").reserve(500) && !overdrawn.delaysOtherHolders)
        #expect(!bench.claim("other", for: .tenant(TenantID(1))).reserve(500))
        #expect(overdrawn.delaysOtherHolders)
    }

    @Test func holdersTakeTurnsAtTheOverdraft() {
        let (_, overdrawn) = bench.fill()
        let (own, other) = (bench.claim("own"), bench.claim("other", for: .tenant(TenantID(1))))
        #expect(!own.reserve(500) && !other.reserve(500))
        overdrawn.release()
        #expect(bench.runScheduled() == ["other"])
        other.release()
        #expect(bench.runScheduled() == ["own"])
    }

    @Test func claimsAreGrantedInOrderAndSmallOnesAtOnce() {
        let (full, _) = bench.fill()
        let (first, second, third) = (bench.claim("1"), bench.claim("2"), bench.claim("3"))
        #expect(!first.reserve(500) && !second.reserve(100))
        #expect(bench.claim("small").reserve(10))

        full.settle(reserved: 600)
        #expect(!third.reserveIfFree(50) && !third.isWaiting)
        #expect(!third.reserve(50))
        #expect(bench.runScheduled().isEmpty)

        full.release()
        #expect(bench.granted.isEmpty)
        #expect(bench.runScheduled() == ["1", "2", "3"])
        #expect([first, second, third].map(\.reservedBytes) == [500, 100, 50])
        #expect(!bench.queue.hasWaiters)
    }

    @Test func claimsAboveTheBudgetTakeTurns() {
        let (first, second, third) = (bench.claim("1"), bench.claim("2"), bench.claim("3"))
        #expect(first.reserve(2_000) && !first.delaysOthers)
        #expect(!second.reserve(2_000) && !third.reserve(2_000))
        #expect(first.delaysOthers && first.reserve(3_000))

        first.settle(reserved: 10)
        #expect(!first.reserve(2_000))
        #expect(bench.runScheduled() == ["2"] && second.isOverdrawn && !first.isOverdrawn)
        second.release()
        #expect(bench.runScheduled() == ["3"])
        third.release()
        #expect(bench.runScheduled() == ["1"])
    }

    @Test(arguments: [0, 50])
    func aCancelledClaimMakesWayAndIsNeverGranted(heldBytes: Int) {
        let (full, _) = bench.fill()
        let (first, second) = (bench.claim("1"), bench.claim("2"))
        first.settle(reserved: 0, unreserved: heldBytes)
        #expect(!first.reserve(900) && !second.reserve(100))
        full.settle(reserved: 600)
        #expect(bench.runScheduled().isEmpty)

        first.release()
        #expect(bench.runScheduled() == ["2"] && first.reservedBytes == 0)
    }

    @Test func releasingReturnsEverythingForGood() {
        let claim = bench.claim("1")
        #expect(claim.reserve(200_000))
        claim.settle(reserved: 200_000, unreserved: 100_000)
        claim.transfer(to: .admin)
        #expect(bench.budget.used == 300_000 && bench.budget.held(by: .admin) == 300_000)

        claim.release()
        claim.settle(reserved: 200_000)
        #expect(bench.budget.used == 0 && bench.budget.held(by: .admin) == 0)
        #expect(!claim.isOverdrawn && !bench.queue.isShort)
    }

    @Test func aHolderDoesNotWaitBehindAnother() {
        let (hog, next) = (
            bench.claim("hog", for: .unauthenticated), bench.claim("next", for: .unauthenticated)
        )
        #expect(hog.reserve(600))
        let overdrawn = bench.claim("overdrawn", for: .unauthenticated)
        #expect(overdrawn.reserve(100) && overdrawn.isOverdrawn)
        #expect(!next.reserve(100))
        #expect(bench.claim("other", for: .tenant(.default)).reserve(100))
    }
}
