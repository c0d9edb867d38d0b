public import MartletFormats
public import MartletModel
internal import Synchronization

/// The durations of one journal's syncs in the last one to two minutes; it can be used from any thread.
///
/// The metrics count since the start, which hides a disk that has only just become slow.
public final class SyncLatencyTracker: Sendable {
    /// A histogram with four buckets for each doubling, from one microsecond.
    private struct Window {
        static let bucketsPerDoubling = 4

        var counts: [Int: UInt64] = [:]
        var maxNanoseconds: UInt64 = 0

        mutating func add(nanoseconds: UInt64) {
            let microseconds = Double(max(1, nanoseconds / 1_000))
            let step = Int((microseconds.significand - 1) * Double(Self.bucketsPerDoubling))
            counts[microseconds.exponent * Self.bucketsPerDoubling + step, default: 0] += 1
            maxNanoseconds = max(maxNanoseconds, nanoseconds)
        }

        mutating func merge(_ other: Window) {
            counts.merge(other.counts, uniquingKeysWith: +)
            maxNanoseconds = max(maxNanoseconds, other.maxNanoseconds)
        }

        /// The upper bound of the bucket that has the value of this rank, counted from 1.
        func microseconds(atRank rank: UInt64) -> UInt64 {
            var seen: UInt64 = 0
            for (bucket, count) in counts.sorted(by: { $0.key < $1.key }) {
                seen += count
                guard seen >= rank else { continue }
                let (doublings, step) = bucket.quotientAndRemainder(
                    dividingBy: Self.bucketsPerDoubling
                )
                let factor = 1 + Double(step + 1) / Double(Self.bucketsPerDoubling)
                return min(UInt64(Double(1 << doublings) * factor), maxNanoseconds / 1_000)
            }
            return 0
        }
    }

    private struct State {
        var windowNumber: UInt64 = 0
        var current = Window()
        var previous = Window()
        var writingSince: Instant?

        mutating func advance(to now: Instant) {
            let number = now.number / DiagnosticsLimits.syncWindowNanoseconds
            guard number > windowNumber else { return }
            previous = number == windowNumber + 1 ? current : Window()
            (windowNumber, current) = (number, Window())
        }
    }

    private let state = Mutex(State())

    public init() {}

    /// Notes that a write has begun, so that a report shows it if it never finishes.
    public func beginWrite(at now: Instant) { state.withLock { $0.writingSince = now } }

    /// Notes the end of the write; `syncNanoseconds` is nil if it failed before its sync.
    public func endWrite(syncNanoseconds: UInt64?, at now: Instant) {
        state.withLock { state in
            state.writingSince = nil
            state.advance(to: now)
            if let syncNanoseconds { state.current.add(nanoseconds: syncNanoseconds) }
        }
    }

    /// Summarizes several journals together; percentiles are up to a quarter too high.
    public static func report(of trackers: [SyncLatencyTracker], at now: Instant) -> FsyncReport {
        var all = Window()
        var oldestWrite = now
        for tracker in trackers {
            let state = tracker.state.withLock { state in
                state.advance(to: now)
                return state
            }
            all.merge(state.current)
            all.merge(state.previous)
            oldestWrite = min(oldestWrite, state.writingSince ?? now)
        }
        let count = all.counts.values.reduce(0, +)
        return FsyncReport(
            count: count,
            medianUs: all.microseconds(atRank: (count + 1) / 2),
            p99Us: all.microseconds(atRank: (count * 99 + 99) / 100),
            maxUs: all.maxNanoseconds / 1_000,
            pendingUs: (now.number - oldestWrite.number) / 1_000
        )
    }
}
