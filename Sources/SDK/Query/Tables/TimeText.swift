internal import MartletModel

#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// The text of the `time` column: UTC in SQLite's own format, such as `2026-12-30 09:15:00.250`.
struct TimeText {
    /// From 1970 to 9999, in which the texts sort as the times do.
    private static let range: Range<Int64> = 0..<253_402_300_800_000

    private static let style = Date.ISO8601FormatStyle(dateTimeSeparator: .space)

    /// Formatting is slow, and neighboring records are mostly of the same second.
    private var last: (second: Int64, text: String)?

    /// Returns nil for a record without a timestamp, or with one after the year 9999.
    mutating func text(of milliseconds: Int64) -> ByteSlice? {
        guard Self.range.contains(milliseconds) else { return nil }
        let second = milliseconds / 1_000
        let whole =
            last.flatMap { $0.second == second ? $0.text : nil }
            ?? String(Self.style.format(Date(timeIntervalSince1970: Double(second))).dropLast())
        last = (second, whole)
        return ByteSlice("\(whole).\(String(1_000 + milliseconds % 1_000).dropFirst())")
    }

    /// Finds the first time whose text satisfies a monotonic condition, by binary search.
    ///
    /// Unlike parsing, this agrees with SQLite's comparison for any text, such as a date alone.
    mutating func firstTime(where isReached: (ByteSlice) -> Bool) -> Int64 {
        var (low, high) = (Self.range.lowerBound, Self.range.upperBound)
        while low < high {
            let middle = (low + high) / 2
            if text(of: middle).map(isReached) == true { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
