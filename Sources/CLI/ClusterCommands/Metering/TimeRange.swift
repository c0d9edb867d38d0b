import ArgumentParser
import MartletCLISupport
import MartletClientCore

/// A time on the command line, in milliseconds since 1970.
struct TimeArgument: ExpressibleByArgument {
    static let syntax =
        "a duration ago, such as 15m or 2d, or an RFC 3339 time, such as 2026-12-01 (UTC) or "
        + "2026-12-18T16:00:00+01:00"

    let milliseconds: Int64

    init?(argument: String) {
        switch RecordPosition(argument: argument) {
        case .time(let time): milliseconds = max(0, time)
        case .ago(let duration): milliseconds = max(0, UTCTime.now - duration)
        default: return nil
        }
    }
}

/// The options `--from` and `--to`.
struct TimeRange: ParsableArguments {
    @Option(help: ArgumentHelp("The start: \(TimeArgument.syntax).", valueName: "time"))
    var from: TimeArgument?

    @Option(help: ArgumentHelp("The end, which is not included.", valueName: "time"))
    var to: TimeArgument?

    func validate() throws {
        if let from, let to, from.milliseconds >= to.milliseconds {
            throw ValidationError("--from must be earlier than --to.")
        }
    }
}
