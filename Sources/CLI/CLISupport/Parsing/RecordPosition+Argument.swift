public import ArgumentParser
public import MartletClientCore
import MartletHost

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
            } else if let nanoseconds = Interval.nanoseconds(in: argument) {
                self = .ago(Int64(nanoseconds / 1_000_000))
            } else if let time = UTCTime.milliseconds(argument) {
                self = .time(time)
            } else {
                return nil
            }
        }
    }
}
