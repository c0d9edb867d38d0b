internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Measures a shard's writes, which bound the lifetime of its keyspaces' `PinnedHistory`.
///
/// A copy holds only memory that was in use when it was made, so it takes the node beyond its budgets by
/// no more than what has been added since.
struct HistoryPins {
    /// Estimates of the index nodes that a command adds, and that a copy keeps from being changed in place.
    private static let commandOverheadBytes = 512
    fileprivate static let copyOverheadBytes = 16 << 10

    fileprivate var appliedBytes = 0

    mutating func noteApplied(byteCount: Int) {
        appliedBytes += byteCount + Self.commandOverheadBytes
    }
}

extension KeyspaceService {
    /// Keeps the history that a compaction at `end` is about to discard, for at most a request timeout.
    func pin(_ copy: Keyspace, through end: Revision, in history: inout PinnedHistory) {
        expirePins(in: &history)
        pins.appliedBytes += HistoryPins.copyOverheadBytes
        let allowance = settings.values.responseBytesMax / plane.cluster.map.count
        let deadline = PinnedHistory.Deadline(
            tick: engine.context.requestDeadline.number,
            appliedBytes: pins.appliedBytes + allowance
        )
        history.pin(copy, through: end, until: deadline)
    }

    func expirePins(in history: inout PinnedHistory) {
        let now = PinnedHistory.Deadline(
            tick: engine.context.tick.number,
            appliedBytes: pins.appliedBytes
        )
        while let copy = history.popExpired(at: now) { host?.discard(consume copy) }
    }
}
