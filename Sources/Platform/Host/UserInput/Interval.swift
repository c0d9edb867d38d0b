/// Parses durations in Go's syntax, as etcd does, and with days and weeks: `1.5s`, `1h30m` or `7d`.
public enum Interval {
    /// The raw value is the suffix.
    public enum Unit: String, Sendable {
        case milliseconds = "ms"
        case seconds = "s"
        case minutes = "m"
        case hours = "h"
        case days = "d"
        case weeks = "w"

        fileprivate var nanoseconds: UInt64 {
            switch self {
            case .milliseconds: 1_000_000
            case .seconds: 1_000_000_000
            case .minutes: 60 * Self.seconds.nanoseconds
            case .hours: 60 * Self.minutes.nanoseconds
            case .days: 24 * Self.hours.nanoseconds
            case .weeks: 7 * Self.days.nanoseconds
            }
        }
    }

    /// Reads a bare number of `unit`, or a duration that is a whole number of them; nothing is rounded.
    public static func count(of unit: Unit, in text: String) -> Int? {
        if let count = Int(text) { return count }
        guard let total = nanoseconds(in: text), total.isMultiple(of: unit.nanoseconds) else {
            return nil
        }
        return Int(total / unit.nanoseconds)
    }

    /// Returns nil for invalid syntax and on overflow.
    public static func nanoseconds(in text: String) -> UInt64? {
        var sum: UInt64 = 0
        var rest = Substring(text)
        repeat {
            let digits = rest.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
            rest.removeFirst(digits.count)
            let name = rest.prefix { $0.isLetter }
            rest.removeFirst(name.count)
            guard let unit = Unit(rawValue: String(name)), let part = nanoseconds(digits, unit)
            else { return nil }
            let (next, overflows) = sum.addingReportingOverflow(part)
            guard !overflows else { return nil }
            sum = next
        } while !rest.isEmpty
        return sum
    }

    private static func nanoseconds(_ digits: Substring, _ unit: Unit) -> UInt64? {
        // A Double would not hold every whole number exactly.
        if let whole = UInt64(digits) {
            return UInt64(exactly: UInt128(whole) * UInt128(unit.nanoseconds))
        }
        return Double(digits).flatMap { UInt64(exactly: ($0 * Double(unit.nanoseconds)).rounded()) }
    }
}
