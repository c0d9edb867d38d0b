/// Tracks how much more data fits on a disk before it would take the space reserved for more important data.
///
/// Free space is measured periodically. Writes accepted since then count twice, because they go to the
/// journal and are later copied to segments, value files or snapshots.
struct DiskReserve {
    /// The most that is kept for deletions and cleaning, however large the reserve is.
    private static let remedyBytesMax = 256 << 20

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

    /// Bytes accepted since the latest measurement began.
    private(set) var recentBytes = 0

    init(byteCount: Int) { self.byteCount = byteCount }

    /// The free space above the reserve once all pending bytes are written; negative inside the reserve.
    var headroom: Int { availableBytes.map { $0 - pendingBytes - byteCount } ?? .max }

    /// The headroom that ends the pressure; it keeps a disk at the limit from changing state all the time.
    private var hysteresis: Int { byteCount / 8 }

    /// The bytes that must be freed before a disk under pressure returns to normal.
    var shortage: Int { max(0, hysteresis - headroom) }

    /// The part of the reserve that lagging partitions may catch up into; more would stop keyspaces.
    var catchUpBytes: Int { byteCount / 3 }

    var allowsCatchUp: Bool { headroom >= -catchUpBytes }

    /// The part of the reserve that keyspaces with value files may fill.
    var valueBytes: Int { byteCount / 2 }

    /// The space for keyspaces and coordinators that a further write of this size would leave.
    func stateSpace(after writtenBytes: Int = 0) -> StateSpace {
        guard let availableBytes else { return .available }
        let freeBytes = availableBytes - pendingBytes - 2 * writtenBytes
        if freeBytes < min(byteCount / 4, Self.remedyBytesMax) { return .exhausted }
        return freeBytes < byteCount - valueBytes ? .scarce : .available
    }

    mutating func charge(_ writtenBytes: Int) {
        recentBytes += writtenBytes
        pendingBytes += 2 * writtenBytes
        nextPendingBytes += 2 * writtenBytes
        if pressure == .normal, headroom < 0 { pressure = .low }
    }

    mutating func beginMeasurement(unwrittenBytes: Int) {
        // Recent writes may be in the journal but not yet applied, so the caller has not counted them.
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
