internal import MartletControlPlane

/// Tracks how many more records fit on a disk before they would take the space reserved for other data.
///
/// Free space is measured periodically. Records accepted since then count twice, because they are
/// written to the journal and later copied to segments.
struct DiskReserve {
    /// The reserved bytes; zero disables all checks.
    let byteCount: Int
    private(set) var pressure = DiskPressure.normal

    /// The free bytes at the last measurement; nil before the first.
    private(set) var availableBytes: Int?

    private(set) var measurementCount: UInt64 = 0

    /// Bytes that the last measurement does not reflect, but that will be written.
    private var pendingBytes = 0

    /// The same for the measurement in progress.
    private var nextPendingBytes = 0

    /// Bytes of records accepted since the latest measurement began.
    private(set) var recentBytes = 0

    init(byteCount: Int) { self.byteCount = byteCount }

    /// The free space above the reserve once all pending bytes are written; negative inside the reserve.
    var headroom: Int { availableBytes.map { $0 - pendingBytes - byteCount } ?? .max }

    /// The headroom that ends the pressure; it keeps a disk at the limit from changing state all the time.
    private var hysteresis: Int { byteCount / 8 }

    /// The bytes that must be freed before a disk under pressure returns to normal.
    var shortage: Int { max(0, hysteresis - headroom) }

    /// Whether at least half of the reserve is left, which lagging replicas may catch up into.
    var allowsCatchUp: Bool { headroom >= -byteCount / 2 }

    mutating func charge(recordBytes: Int) {
        recentBytes += recordBytes
        pendingBytes += 2 * recordBytes
        nextPendingBytes += 2 * recordBytes
        if pressure == .normal, headroom < 0 { pressure = .low }
    }

    mutating func beginMeasurement(unwrittenBytes: Int) {
        // Recent records may be in the journal but not yet applied, so the caller has not counted them.
        nextPendingBytes = unwrittenBytes + recentBytes
        recentBytes = 0
    }

    mutating func finishMeasurement(availableBytes: Int) {
        guard byteCount > 0 else { return }
        self.availableBytes = availableBytes
        measurementCount += 1
        pendingBytes = nextPendingBytes
        let needed = pressure == .normal ? 0 : hysteresis
        if availableBytes < byteCount / 4 {
            pressure = .exhausted
        } else {
            pressure = headroom < needed ? .low : .normal
        }
    }
}
