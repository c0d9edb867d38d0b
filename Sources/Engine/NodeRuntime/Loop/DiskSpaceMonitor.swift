internal import MartletGroups

/// Measures the node's free disk space, and reports changes of its disk pressure.
struct DiskSpaceMonitor {
    /// Ticks between measurements while no records arrive.
    private static let idleTicks = 20

    private var isMeasuring = false
    private var ticksUntilDue = 0
    private var reported = DiskPressure.normal

    mutating func tick(_ shard: Shard, storage: any ShardStorage) {
        ticksUntilDue -= 1
        guard !isMeasuring, ticksUntilDue <= 0 || shard.needsDiskMeasurement else { return }
        isMeasuring = true
        ticksUntilDue = Self.idleTicks
        shard.beginDiskMeasurement()
        storage.measureDiskSpace()
    }

    /// Takes the result of a measurement, which is nil if it failed.
    mutating func finish(availableBytes: UInt64?, for shard: Shard) -> [RuntimeEvent] {
        isMeasuring = false
        guard let availableBytes else { return [] }
        // Records may have raised the pressure since the last measurement.
        let before = shard.diskPressure
        shard.finishDiskMeasurement(availableBytes: Int(clamping: availableBytes))
        var events: [RuntimeEvent] = []
        for pressure in [before, shard.diskPressure] where pressure != reported {
            reported = pressure
            events.append(.diskPressureChanged(pressure, availableBytes: availableBytes))
        }
        return events
    }
}
