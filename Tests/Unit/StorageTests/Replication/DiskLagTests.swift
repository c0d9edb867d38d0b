import MartletModel
import Testing

@testable import MartletStorage

struct DiskLagTests {
    private var lag = DiskLag()

    /// An append of so many milliseconds; `others`: after how many the others had committed it.
    private mutating func append(at start: UInt64, for length: UInt64, others: UInt64?) {
        lag.beginAppend(at: Self.instant(start))
        if let others { lag.noteOvertaken(at: Self.instant(start + others)) }
        lag.endAppend(at: Self.instant(start + length))
    }

    private static func instant(_ milliseconds: UInt64) -> Instant {
        Instant(milliseconds * 1_000_000)
    }

    /// What it says so many milliseconds into an append that the others had done after one.
    private mutating func lagMilliseconds(at start: UInt64, after length: UInt64) -> UInt64 {
        lag.beginAppend(at: Self.instant(start))
        lag.noteOvertaken(at: Self.instant(start + 1))
        return lag.nanoseconds(at: Self.instant(start + length)) / 1_000_000
    }

    @Test mutating func appendsAddUpThatTheOthersDidLongBefore() {
        append(at: 0, for: 80, others: 2)
        append(at: 100, for: 80, others: 10)
        #expect(lagMilliseconds(at: 200, after: 40) == 200)
    }

    @Test mutating func aQuickAppendShowsThatTheDiskIsAsGood() {
        append(at: 0, for: 80, others: 2)
        append(at: 100, for: 1, others: nil)
        #expect(lagMilliseconds(at: 200, after: 40) == 40)
    }

    @Test mutating func whatHoldsUpAllDisksAlikeIsNoLag() {
        append(at: 0, for: 80, others: 60)
        #expect(lagMilliseconds(at: 100, after: 40) == 40)
        #expect(lagMilliseconds(at: 200, after: 4) == 0)
    }

    /// Entries that came while the last append was under way are in the next one.
    @Test mutating func whatWasCommittedBeforeItsAppendBeganLags() {
        lag.noteOvertaken(at: Self.instant(10))
        lag.beginAppend(at: Self.instant(10))
        #expect(lag.nanoseconds(at: Self.instant(30)) == 20_000_000)
        lag.endAppend(at: Self.instant(30))
        lag.noteOvertaken(at: Self.instant(40))
        lag.beginAppend(at: Self.instant(50))
        #expect(lag.nanoseconds(at: Self.instant(90)) == 0)
    }

    @Test func withoutAnAppendNothingLags() {
        #expect(lag.nanoseconds(at: Self.instant(1_000)) == 0)
    }
}
