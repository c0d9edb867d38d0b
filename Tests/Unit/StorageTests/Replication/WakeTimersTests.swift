import MartletModel
import Testing

@testable import MartletStorage

@Suite struct WakeTimersTests {
    @Test func timersFireOnceInOrderAtTheirEarliestDeadline() {
        var timers = WakeTimers()
        for (slot, deadline) in [(1, 30), (2, 20), (3, 20), (1, 10), (2, 40), (4, 5)] {
            timers.schedule(slot, by: Instant(UInt64(deadline)))
        }
        timers.cancel(4)
        let fired = [9, 10, 19, 20, 20, 99].map { timers.popDue(at: Instant($0)) }
        #expect(fired == [nil, 1, nil, 2, 3, nil])
    }

    @Test func replacedTimersDoNotAccumulate() {
        var timers = WakeTimers()
        timers.schedule(2, by: Instant(5_000))
        for now: UInt64 in 1...1_000 {
            timers.schedule(1, by: Instant(9_000))
            timers.schedule(1, by: Instant(now))
            _ = timers.popDue(at: Instant(now))
        }
        #expect(timers.storedCount < 100)
        let fired = (0..<2).map { _ in timers.popDue(at: Instant(9_000)) }
        #expect(fired == [2, nil])
    }
}
