/// Parses durations in Go's syntax, as etcd does: `10m`, `1h30m` or `1.5s`.
public enum Interval {
    private static let units: [String: UInt64] = [
        "ms": 1_000_000, "s": 1_000_000_000, "m": 60_000_000_000, "h": 3_600_000_000_000,
    ]

    /// Returns nil for invalid syntax and on overflow.
    public static func nanoseconds(in text: String) -> UInt64? {
        var sum: UInt64 = 0
        var rest = Substring(text)
        repeat {
            let digits = rest.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
            rest.removeFirst(digits.count)
            let name = rest.prefix { $0.isLetter }
            rest.removeFirst(name.count)
            guard let number = Double(digits), let unit = units[String(name)],
                let part = UInt64(exactly: (number * Double(unit)).rounded())
            else { return nil }
            let (next, overflows) = sum.addingReportingOverflow(part)
            guard !overflows else { return nil }
            sum = next
        } while !rest.isEmpty
        return sum
    }
}
