import Groups
import Telemetry

/// Measures free disk space for a shard, and logs changes of its disk pressure.
struct DiskSpaceMonitor {
    private let path: String
    private let log: Log
    private var isMeasuring = false
    private var ticksUntilDue = 0
    private var logged = DiskPressure.normal

    /// Ticks between measurements while no records arrive.
    private static let idleTicks = 20

    init(path: String, log: Log) {
        self.path = path
        self.log = log
    }

    mutating func passTick(of shard: Shard, _ storage: ShardStorage, _ mailbox: ShardMailbox) {
        ticksUntilDue -= 1
        guard !isMeasuring, ticksUntilDue <= 0 || shard.needsDiskMeasurement else { return }
        isMeasuring = true
        ticksUntilDue = Self.idleTicks
        shard.beginDiskMeasurement()
        storage.measureSpace(at: path, for: mailbox)
    }

    /// Takes the result of a measurement, which is nil if it failed.
    mutating func finish(_ statistics: DiskStatistics?, for shard: Shard) {
        isMeasuring = false
        guard let available = statistics?.usableBytes else { return }
        // Records may have raised the pressure since the last measurement.
        logChange(to: shard.diskPressure, available: available)
        shard.finishDiskMeasurement(availableBytes: Int(clamping: available))
        logChange(to: shard.diskPressure, available: available)
    }

    private mutating func logChange(to pressure: DiskPressure, available: UInt64) {
        guard pressure != logged else { return }
        logged = pressure
        let (level, message): (LogLevel, String) =
            switch pressure {
            case .normal: (.info, "disk space recovered, accepting records")
            case .low: (.warn, "disk space is low, rejecting producers")
            case .exhausted: (.error, "disk reserve is exhausted, not replicating records")
            }
        log.tell(
            LogRecord(level, message, [.text("path", path), .number("free_bytes", available)])
        )
    }
}
