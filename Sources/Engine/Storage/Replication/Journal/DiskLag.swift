internal import MartletModel

/// For how long this disk has been writing what the others had committed long before.
///
/// A write that waits says nothing of a disk: one that nodes share makes all of them wait. So only such
/// appends count as the others did in a quarter of the time, and only one behind the other.
struct DiskLag {
    /// When the append under way began.
    private var begunAt: Instant?

    /// When the others first had something committed that is not durable here.
    private var overtakenAt: Instant?

    /// What the appends took that lagged, since the last that did not.
    private var nanosecondsBefore: UInt64 = 0

    /// The part of `nanosecondsBefore` that load explains.
    private(set) var excusedNanoseconds: UInt64 = 0

    mutating func beginAppend(at now: Instant) {
        begunAt = now
        // What was gathered while the last one was under way may have been committed meanwhile.
        if overtakenAt != now { overtakenAt = nil }
    }

    mutating func noteOvertaken(at now: Instant) {
        if begunAt == nil || overtakenAt == nil { overtakenAt = now }
    }

    mutating func endAppend(at now: Instant) {
        nanosecondsBefore = nanoseconds(at: now)
        excusedNanoseconds = min(excusedNanoseconds, nanosecondsBefore)
        begunAt = nil
        overtakenAt = nil
    }

    /// Puts the lag of the appends that have ended down to load.
    mutating func excuse() { excusedNanoseconds = nanosecondsBefore }

    /// Zero unless an append is under way that lags.
    func nanoseconds(at now: Instant) -> UInt64 {
        guard let begunAt, let overtakenAt else { return 0 }
        let taken = now.number - begunAt.number
        let others = overtakenAt.number - begunAt.number
        return taken > 4 * others ? nanosecondsBefore + taken : 0
    }
}
