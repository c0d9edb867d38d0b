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

    /// Makes a workload end after a number of requests or records, or after a duration.
    static func setEnd(
        of workload: inout Workload,
        _ count: Int?,
        _ duration: Double?,
        countByDefault: Int
    ) throws(CLIError) {
        guard let duration else {
            workload.count = try within(1...countMax, count ?? countByDefault, "--count")
            return
        }
        guard count == nil else {
            throw CLIError(
                failure: "--count and --duration cannot be combined",
                cause: "a run ends either after a count or after a duration",
                fix: "--duration \(duration)"
            )
        }
        workload.seconds = try within(WorkloadLimits.seconds, duration, "--duration")
    }

    private static let countMax = 1_000_000_000
}
