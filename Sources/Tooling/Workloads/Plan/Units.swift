/// Formats quantities for people, to about three significant digits.
public enum Units {
    public static func number(_ value: Double) -> String {
        let scale: Double =
            switch abs(value) {
            case 100...: 1
            case 10...: 10
            case 0.1...: 100
            default: 1_000
            }
        let rounded = (value * scale).rounded() / scale
        return Int64(exactly: rounded).map { "\($0)" } ?? "\(rounded)"
    }

    public static func percent(_ fraction: Double) -> String {
        number(fraction < 0.01 ? fraction * 100 : (fraction * 100).rounded()) + "%"
    }

    /// In powers of 1,024, as memory is sold.
    public static func bytes(_ count: Double) -> String {
        scaled(count, by: 1_024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB"])
    }

    /// In powers of 1,000, as disks and networks are sold.
    public static func decimalBytes(_ count: Double) -> String {
        scaled(count, by: 1_000, ["B", "kB", "MB", "GB", "TB", "PB"])
    }

    /// In the largest unit that gives a whole number; node settings take no `days`.
    public static func duration(_ seconds: Double, days: Bool = true) -> String {
        let units: [(Double, String)] = [(86_400, "d"), (3_600, "h"), (60, "m")]
        for (length, name) in units.dropFirst(days ? 0 : 1) {
            if let count = Int(exactly: seconds / length), count > 0 { return "\(count)\(name)" }
        }
        return number(seconds) + "s"
    }

    private static func scaled(_ count: Double, by base: Double, _ names: [String]) -> String {
        var (value, index) = (count, 0)
        while abs(value) >= base, index < names.count - 1 {
            (value, index) = (value / base, index + 1)
        }
        return "\(number(index == 0 ? value.rounded() : value)) \(names[index])"
    }
}
