/// Formats quantities for people.
public enum Format {
    /// For example `512 B` or `1.5 GiB`.
    public static func bytes(_ count: Double) -> String {
        for (shift, unit) in [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")]
        where count >= Double(1 << shift) {
            return "\(decimal(count / Double(1 << shift))) \(unit)"
        }
        return "\(whole(count)) B"
    }

    public static func bytes(_ count: UInt64) -> String { bytes(Double(count)) }

    /// For example `0.4 ms`, `12.0 s` or `3.5 days`.
    public static func duration(milliseconds: Double) -> String {
        let units = [
            (172_800_000.0, 86_400_000.0, "days"), (7.2e6, 3.6e6, "h"), (1.2e5, 6e4, "min"),
        ]
        for (start, length, unit) in units + [(1e3, 1e3, "s")] where milliseconds >= start {
            return "\(decimal(milliseconds / length)) \(unit)"
        }
        return "\(decimal(milliseconds)) ms"
    }

    /// A number that is not negative, with one decimal place.
    public static func decimal(_ number: Double) -> String {
        let tenths = whole(number * 10)
        return "\(tenths / 10).\(tenths % 10)"
    }

    /// For example `1 group` or `3 groups`.
    public static func count(_ number: some BinaryInteger, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }

    /// How many items of a list a finding names.
    public static let namedMax = 5

    private static func whole(_ number: Double) -> UInt64 {
        number > 0 ? UInt64(min(number.rounded(), 1e19)) : 0
    }
}
