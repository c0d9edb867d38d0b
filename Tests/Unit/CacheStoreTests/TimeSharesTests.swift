import MartletCacheStore
import MartletController
import MartletModel
import Testing

@Suite struct TimeSharesTests {
    @Test func aBusyTenantGetsHalfOfTheTimeAndOthersNeverWait() {
        var (shares, steps) = (TimeShares(), 0)
        let step: UInt64 = 10_000_000
        for index: UInt64 in 0..<1_000 {
            let now = Instant(index * step)
            guard !shares.mustWait(TenantID(1), at: now) else { continue }
            steps += 1
            // A batch and the burst around it both report the same time.
            for _ in 0..<2 { shares.charge(TenantID(1), from: now, to: now + step) }
        }
        #expect((500...510).contains(steps))
        #expect(!shares.mustWait(TenantID(2), at: .zero))
    }
}
