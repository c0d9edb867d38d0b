internal import MartletEnvironment
internal import MartletModel
internal import Synchronization

/// What the journals of a node, which share a disk, know of each other's writes to keyspaces and metadata.
public final class CoordinationActivity: Sendable {
    /// The instant until which more such writes are expected.
    fileprivate let activeUntil = Atomic<UInt64>(0)

    /// The `CommitBaseline` of the journal that made the latest.
    fileprivate let baselineNanoseconds = Atomic<UInt64>(0)

    public init() {}
}

/// Decides how many bulk bytes each journal append carries (docs/design/journal.md).
///
/// While coordination writes are active, bulk data goes in slices. A coordination write that has waited for
/// a slice is appended without the next one, but at least every second append carries a slice.
struct AppendPlanner {
    /// How long after a coordination write more are expected.
    private static let activeNanoseconds: UInt64 = 200_000_000

    /// A backlog is written in about this many slices at most, so that producers do not time out.
    private static let slicesPerBacklogMax = 128

    var activity = CoordinationActivity()
    var slice = BulkSlice()

    /// Whether the next append has a coordination write.
    var hasCoordination = false

    private var baseline = CommitBaseline()

    /// The append in flight, or else the last one.
    private var latest = (start: Instant.zero, byteCount: 0, hasCoordination: false)
    private var wasSliceSkipped = false

    func isCoordinationActive(at now: Instant) -> Bool {
        hasCoordination || now.number < activity.activeUntil.load(ordering: .relaxed)
    }

    /// The size up to which the next append takes bulk writes as they come.
    ///
    /// They prolong a coordination write in that append, and with it the baseline that slices grow by.
    func directByteCount(hasBacklog: Bool, at now: Instant) -> Int {
        if isCoordinationActive(at: now) { return slice.smallByteCount / 4 }
        return hasBacklog ? slice.smallByteCount : slice.bounds.upperBound
    }

    /// The bytes of the backlog that the next append takes; its last write may exceed them.
    mutating func allowance(forBacklogOf byteCount: Int, at now: Instant) -> Int {
        wasSliceSkipped = hasCoordination && !wasSliceSkipped
        if wasSliceSkipped { return 0 }
        guard isCoordinationActive(at: now) else { return slice.bounds.upperBound }
        return max(slice.byteCount, byteCount / Self.slicesPerBacklogMax)
    }

    mutating func beginAppend(byteCount: Int, at now: Instant) {
        latest = (now, byteCount, hasCoordination)
        guard hasCoordination else { return }
        hasCoordination = false
        activity.activeUntil.store(now.number + Self.activeNanoseconds, ordering: .relaxed)
    }

    mutating func endAppend(at now: Instant) {
        let nanoseconds = now.number - latest.start.number
        if latest.byteCount > slice.smallByteCount {
            guard isCoordinationActive(at: now) else { return }
            let shared = activity.baselineNanoseconds.load(ordering: .relaxed)
            slice.observe(latest.byteCount, nanoseconds: nanoseconds, baseline: shared)
        } else if latest.hasCoordination {
            baseline.observe(nanoseconds: nanoseconds)
            activity.baselineNanoseconds.store(baseline.nanoseconds, ordering: .relaxed)
        }
    }
}
