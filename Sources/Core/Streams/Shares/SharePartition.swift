public import MartletModel

/// One share group's progress in one partition (KIP-932).
///
/// Every offset before `endOffset` is either in `ranges` or finished, and a finished record is never acquired
/// again unless the group is reset. Only unfinished records take space, so a slow one does not hold up the
/// records after it.
public struct SharePartition: Sendable, Equatable {
    /// The unfinished records, in offset order.
    public private(set) var ranges: [ShareRange]

    /// The first offset that has never been acquired or skipped.
    public private(set) var endOffset: Offset

    /// The coordinator's stamp of the last initialization or reset, which orders the late ones.
    private(set) var stamp: UInt64

    /// The leader epoch in which the locks were taken.
    private(set) var epoch: LeaderEpoch

    init(ranges: [ShareRange] = [], endOffset: Offset, stamp: UInt64, epoch: LeaderEpoch) {
        self.ranges = ranges
        self.endOffset = endOffset
        self.stamp = stamp
        self.epoch = epoch
    }

    /// The first unfinished offset, which Kafka calls the share-partition start offset.
    public var startOffset: Offset { ranges.first?.offsets.lowerBound ?? endOffset }

    public var unfinishedCount: Int64 { count { _ in true } }
    public var acquiredCount: Int64 { count { $0.lock != nil } }
    public var deadLetterCount: Int64 { count { $0.deadLetterCause != nil } }

    /// The number of offsets before `end` that are unfinished, which includes unwritten dead letters.
    public func lag(before end: Offset) -> Int64 { max(0, end - endOffset) + unfinishedCount }

    /// The number of offsets before `end` that wait for a delivery.
    public func undeliveredCount(before end: Offset) -> Int64 {
        ranges.reduce(max(0, end - endOffset)) {
            $0 + ($1.state == .available ? $1.offsets.clamped(to: .zero..<end).length : 0)
        }
    }

    /// The first failing record after `previous`, or else the first of all, so that they take turns.
    public func nextRetry(after previous: Offset?, _ rules: ShareRules) -> Offset? {
        let failing = ranges.lazy.filter { $0.isFailing(under: rules) }.map(\.offsets)
        let next = previous?.next ?? .zero
        return failing.first { $0.upperBound > next }.map { max($0.lowerBound, next) }
            ?? failing.first?.lowerBound
    }

    /// The number of offsets before `end` that can be acquired now, without the failing records.
    public func availableCount(before end: Offset, _ rules: ShareRules) -> Int64 {
        count { $0.isOffered(under: rules) && $0.offsets.lowerBound < end }
            + min(max(0, end - endOffset), room(rules))
    }

    /// How many more records may be unfinished.
    func room(_ rules: ShareRules) -> Int64 { max(0, Int64(rules.locksMax) - unfinishedCount) }

    /// Ends the locks of earlier leaders and those that have expired, and forgets deleted records.
    ///
    /// - Returns: The number of records whose locks had expired.
    @discardableResult
    public mutating func advance(to time: GroupTime, epoch: LeaderEpoch, logStart: Offset) -> Int64
    {
        if epoch != self.epoch {
            self.epoch = epoch
            replace(where: { $0.lock != nil }, with: \.returned)
        }
        let isExpired = { (range: ShareRange) in range.lock.map { $0.deadline <= time } ?? false }
        let expired = count(where: isExpired)
        replace(where: isExpired, with: \.released)
        endOffset = max(endOffset, logStart)
        let kept = logStart..<endOffset
        replace(where: { $0.state == .available && $0.offsets.lowerBound < logStart }) {
            $0.clamped(to: kept)
        }
        return expired
    }

    /// Passes over offsets that have no records, if the group has reached them.
    mutating func skip(_ gap: Range<Offset>) {
        if gap.contains(endOffset) { endOffset = gap.upperBound }
    }

    /// Applies an action to progress that has been advanced to `time`; a refusal changes nothing.
    ///
    /// - Returns: The records that an acquisition has locked.
    @discardableResult
    public mutating func apply(
        _ action: ShareCommand.Action,
        at time: GroupTime,
        logEnd: Offset
    ) throws(ShareRefusal) -> [ShareRange] {
        switch action {
        case .acquire(let member, let spans, let rules):
            extend(over: spans, before: logEnd, rules)
            return acquire(spans, for: member, rules, at: time)
        case .acknowledge(let member, let acknowledgements, let milliseconds):
            try acknowledge(acknowledgements, of: member, renewingUntil: time + Int64(milliseconds))
        case .releaseAll(let member):
            replace(where: { $0.lock?.member == member }, with: \.released)
        case .archive(let written):
            ranges = ranges.replacing(written, at: \.self) { piece, _ in
                piece.deadLetterCause == nil ? piece : nil
            }
        case .reset(let offset, let stamp): try reset(to: offset, stamp: stamp, logEnd: logEnd)
        case .initialize, .expire, .delete: break
        }
        return []
    }

    /// Moves the end offset over the spans that continue it, as far as the limit on locks allows.
    private mutating func extend(
        over spans: [ShareSpan],
        before logEnd: Offset,
        _ rules: ShareRules
    ) {
        var room = room(rules)
        for span in spans where span.offsets.upperBound > endOffset {
            guard span.offsets.lowerBound <= endOffset, span.offsets.upperBound <= logEnd else {
                return
            }
            guard span.isDeliverable else {
                endOffset = span.offsets.upperBound
                continue
            }
            guard room > 0 else { return }
            let new = endOffset..<min(span.offsets.upperBound, endOffset + room)
            ranges.appendMerging(ShareRange(new, deliveryCount: 0, state: .available))
            room -= new.length
            endOffset = new.upperBound
        }
    }

    private mutating func acquire(
        _ spans: [ShareSpan],
        for member: ByteSlice,
        _ rules: ShareRules,
        at time: GroupTime
    ) -> [ShareRange] {
        var acquired: [ShareRange] = []
        ranges = ranges.replacing(spans, at: \.offsets) { piece, span in
            guard piece.state == .available else { return piece }
            guard span.isDeliverable else { return nil }
            let count = min(piece.deliveryCount, .max - 1) + 1
            let lock = ShareLock(
                member: member,
                deadline: time + Int64(rules.lockMilliseconds),
                isLastAttempt: rules.deliveryLimit.map { count >= $0 } ?? false
            )
            let locked = ShareRange(piece.offsets, deliveryCount: count, state: .acquired(lock))
            acquired.appendMerging(locked)
            return locked
        }
        return acquired
    }

    /// A gap may cover offsets that the member does not hold, because it asks for nothing to be recorded.
    private mutating func acknowledge(
        _ acknowledgements: [ShareAcknowledgement],
        of member: ByteSlice,
        renewingUntil deadline: GroupTime
    ) throws(ShareRefusal) {
        var missing = acknowledgements.reduce(Int64(0)) {
            $0 + ($1.kind == .gap ? 0 : $1.offsets.length)
        }
        let changed = ranges.replacing(acknowledgements, at: \.offsets) { piece, acknowledgement in
            guard var lock = piece.lock, lock.member == member else { return piece }
            if acknowledgement.kind != .gap { missing -= piece.offsets.length }
            switch acknowledgement.kind {
            case .gap, .accept: return nil
            case .release: return piece.released
            case .reject: return piece.with(.deadLetter(.rejected))
            case .renew:
                lock.deadline = deadline
                return piece.with(.acquired(lock))
            }
        }
        guard missing == 0 else { throw .notAcquired }
        ranges = changed
    }

    /// Dead letters before the offset stay until they are written.
    private mutating func reset(
        to offset: Offset,
        stamp: UInt64,
        logEnd: Offset
    ) throws(ShareRefusal) {
        guard stamp >= self.stamp else { throw .outdated }
        guard stamp > self.stamp else { return }
        guard offset <= logEnd else { throw .offsetOutOfRange }
        ranges = ranges.filter { $0.deadLetterCause != nil }
            .compactMap { $0.clamped(to: .zero..<offset) }
        endOffset = offset
        self.stamp = stamp
    }

    private func count(where isCounted: (ShareRange) -> Bool) -> Int64 {
        ranges.reduce(0) { $0 + (isCounted($1) ? $1.offsets.length : 0) }
    }

    private mutating func replace(
        where isReplaced: (ShareRange) -> Bool,
        with replacement: (ShareRange) -> ShareRange?
    ) {
        guard ranges.contains(where: isReplaced) else { return }
        var result: [ShareRange] = []
        for range in ranges { result.appendMerging(isReplaced(range) ? replacement(range) : range) }
        ranges = result
    }
}
