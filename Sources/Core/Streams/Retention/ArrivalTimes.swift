public import MartletModel

/// Upper bounds on when a replica received its undated batches, which retention uses as their age.
///
/// This state is local and not persisted. After a restart the bounds are later, never earlier.
public struct ArrivalTimes: Sendable {
    /// Every batch from this offset on is known to have a timestamp.
    public private(set) var undatedEnd: Offset

    /// All records before `end` had arrived by `time`.
    ///
    /// Ends increase.
    private var checkpoints: [(end: Offset, time: Int64)] = []

    /// Starts with a log whose batches before `end` have not been examined.
    public init(unknownBefore end: Offset) { undatedEnd = end }

    public mutating func noteUndatedBatch(endingAt end: Offset) {
        undatedEnd = max(undatedEnd, end)
    }

    /// Records that all batches noted so far had arrived by `now`, in milliseconds since 1970.
    public mutating func checkpoint(at now: Int64, logStart: Offset) {
        checkpoints.removeAll { $0.end <= logStart }
        guard undatedEnd > (checkpoints.last?.end ?? logStart) else { return }
        if checkpoints.count >= 2 {
            let spacing = (now - checkpoints[0].time) / StreamLimits.arrivalTimeResolution
            if now - checkpoints[checkpoints.count - 2].time <= spacing { checkpoints.removeLast() }
        }
        checkpoints.append((undatedEnd, now))
    }

    /// Returns an offset before which all undated batches arrived earlier than `time`.
    public func end(arrivedBefore time: Int64) -> Offset {
        let end = checkpoints.prefix { $0.time < time }.last?.end ?? .zero
        return end >= undatedEnd ? Offset(.max) : end
    }
}
