public import ArgumentParser
public import MartletClientCore
import MartletUserInput

extension RecordPosition: ExpressibleByArgument {
    package static let syntax =
        "start, end, an offset, -10 (the last ten records), a duration ago such as 15m, 1h30m or 2d, "
        + "or an RFC 3339 time such as 2026-12-18T16:00:00+01:00"

    public init?(argument: String) {
        switch argument {
        case "start", "beginning", "earliest": self = .start
        case "end", "latest": self = .end
        default:
            if let number = Int64(argument) {
                guard number > .min else { return nil }
                self = number < 0 || argument.hasPrefix("-") ? .beforeEnd(-number) : .offset(number)
            } else if let milliseconds = Self.duration(argument) {
                self = .ago(milliseconds)
            } else if let time = UTCTime.milliseconds(argument) {
                self = .time(time)
            } else {
                return nil
            }
        }
    }

    /// Ages such as `999999d`, which scripts use for "all", overflow the nanoseconds of `Interval`.
    private static func duration(_ text: String) -> Int64? {
        let units: [Character: Int64] = ["s": 1_000, "m": 60_000, "h": 3_600_000, "d": 86_400_000]
        guard let unit = text.last.flatMap({ units[$0] }), let count = Int64(text.dropLast()),
            (0...1_000_000).contains(count)
        else { return Interval.nanoseconds(in: text).map { Int64($0 / 1_000_000) } }
        return count * unit
    }
}
