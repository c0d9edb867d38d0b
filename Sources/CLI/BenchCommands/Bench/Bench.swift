import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletNode
import MartletNodeSettings
import MartletWorkloads

struct Bench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Benchmark a Martlet, etcd or Kafka cluster.",
        subcommands: [BenchKV.self, BenchStream.self, BenchRun.self]
    )
}

extension Bench {
    static func warnOfDevelopmentBuild() {
        if let notice = Version.buildNotice { Output.warn(notice) }
    }

    /// Returns an option's value, or throws if it is out of range.
    static func within<Number: Comparable>(
        _ range: ClosedRange<Number>,
        _ number: Number,
        _ option: String
    ) throws(CLIError) -> Number {
        guard range.contains(number) else {
            throw CLIError(
                failure: "\(option) \(number) is out of range",
                cause: "expected a value from \(range.lowerBound) to \(range.upperBound)",
                fix: "martlet bench --help"
            )
        }
        return number
    }

    /// When a run ends: after a number of requests or records, or after a duration.
    static func end(
        _ count: Int?,
        _ duration: Double?,
        countByDefault: Int
    ) throws(CLIError) -> LoadPlan.End {
        guard let duration else {
            return .count(try within(1...countMax, count ?? countByDefault, "--count"))
        }
        guard count == nil else {
            throw CLIError(
                failure: "--count and --duration cannot be combined",
                cause: "a run ends either after a count or after a duration",
                fix: "--duration \(duration)"
            )
        }
        let seconds = try within(0.001...durationMax, duration, "--duration")
        return .nanoseconds(UInt64(seconds * 1e9))
    }

    private static let countMax = 1_000_000_000
    private static let durationMax = 86_400.0
}
