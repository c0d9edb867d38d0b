import ArgumentParser
import MartletNodeSettings
import MartletWorkloads

/// The options that change a workload file, for `bench run` and `plan`.
struct WorkloadOverrides: ParsableArguments {
    @Option(help: "Use this many operations per second instead; bursts scale with it.")
    var rate: Double?

    func workload(_ source: String, file: String) throws(CLIError) -> Workload {
        var workload = try WorkloadFile.parse(source, file: file)
        guard let rate else { return workload }
        workload.scale(toRate: rate)
        let allowed = WorkloadLimits.rate
        guard allowed.contains(rate), allowed.contains(workload.peakRate) else {
            throw CLIError(
                failure: "--rate \(rate) is out of range",
                cause: "expected \(Units.number(allowed.lowerBound)) to "
                    + "\(Units.number(allowed.upperBound)) operations per second, also in bursts",
                fix: "--rate 1000"
            )
        }
        return workload
    }

    /// Parses an option's duration as a workload file would.
    static func seconds(
        _ text: String,
        in range: ClosedRange<Double>,
        _ option: String
    ) throws(CLIError) -> Double {
        guard let seconds = WorkloadFile.seconds(in: text), range.contains(seconds) else {
            throw CLIError(
                failure: "invalid \(option) '\(text)'",
                cause: "expected a duration from \(Units.duration(range.lowerBound)) to "
                    + Units.duration(range.upperBound),
                fix: "\(option) 1h30m"
            )
        }
        return seconds
    }
}
