import ArgumentParser
import MartletHost
import MartletMonitoring

/// The options that change when `martlet doctor` reports a problem.
struct ThresholdOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("The slowest acceptable fsync. (default: 100ms)", valueName: "duration")
    )
    var maxFsync: String?

    @Option(
        help: ArgumentHelp(
            "The share of a disk that should be free beyond its reserve. (default: 10)",
            valueName: "percent"
        )
    )
    var minDiskFree: String?

    @Option(
        help: ArgumentHelp(
            "How far the nodes' clocks may differ. (default: 1s)",
            valueName: "duration"
        )
    )
    var maxClockSkew: String?

    @Option(
        help: ArgumentHelp(
            "How long an open transaction may go without a write. (default: 16m)",
            valueName: "duration"
        )
    )
    var maxTransactionIdle: String?

    @Option(
        help: ArgumentHelp(
            "The bytes written per second below which no partition is hot. (default: 1MiB)",
            valueName: "size"
        )
    )
    var minHotRate: String?

    func thresholds() throws(CLIError) -> Thresholds {
        var thresholds = Thresholds()
        if let text = maxFsync {
            thresholds.fsyncMilliseconds = try Self.milliseconds(text, for: "--max-fsync")
        }
        if let text = maxClockSkew {
            thresholds.clockSkewMilliseconds = try Self.milliseconds(text, for: "--max-clock-skew")
        }
        if let text = maxTransactionIdle {
            thresholds.transactionIdleMilliseconds =
                try Self.milliseconds(text, for: "--max-transaction-idle")
        }
        if let text = minDiskFree {
            guard let percent = Double(text.hasSuffix("%") ? String(text.dropLast()) : text),
                (0...100).contains(percent)
            else { throw Self.invalid(text, "--min-disk-free", "a percentage from 0 to 100", "10") }
            thresholds.diskFreePercent = percent
        }
        if let text = minHotRate {
            guard
                let bytes = ByteSize.bytes(
                    in: text.hasSuffix("/s") ? String(text.dropLast(2)) : text
                ),
                bytes >= 0
            else {
                throw Self.invalid(text, "--min-hot-rate", "a number of bytes, KiB or MiB", "1MiB")
            }
            thresholds.hotPartitionBytesPerSecond = Double(bytes)
        }
        return thresholds
    }

    private static func milliseconds(_ text: String, for flag: String) throws(CLIError) -> Double {
        guard let nanoseconds = Interval.nanoseconds(in: text), nanoseconds > 0 else {
            throw invalid(text, flag, "a positive duration such as 50ms, 2s or 1h30m", "500ms")
        }
        return Double(nanoseconds) / 1e6
    }

    private static func invalid(
        _ text: String,
        _ flag: String,
        _ expected: String,
        _ example: String
    ) -> CLIError {
        CLIError(
            failure: "invalid value '\(text)' for \(flag)",
            cause: "expected \(expected)",
            fix: "\(flag) \(example)"
        )
    }
}
