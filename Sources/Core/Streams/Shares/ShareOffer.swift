public import MartletModel

/// How much one acquisition may take from a partition.
public struct ShareBudget: Sendable, Equatable {
    public var recordsMax: Int64
    public var bytesMax: Int

    /// Whether `recordsMax` may split a batch (KIP-1206); otherwise the last batch is completed.
    public var isExact: Bool

    /// Whether the first batch is taken even if it is larger than `bytesMax` (KIP-74).
    public var takesOversizedBatch = true

    public init(recordsMax: Int64, bytesMax: Int, isExact: Bool) {
        self.recordsMax = recordsMax
        self.bytesMax = bytesMax
        self.isExact = isExact
    }
}

/// The records that a leader proposes to lock for a member, lowest available offsets first.
///
/// Replicas keep different parts of the log in memory, so the state machine never looks at records. The
/// leader does, and tells it which offsets hold deliverable ones.
public struct ShareOffer: Sendable {
    /// Returns the batch that contains an offset or else the next one, or nil if that is not at hand.
    public typealias Source = (Offset) -> (batch: StoredBatch, isDeliverable: Bool)?

    public private(set) var spans: [ShareSpan] = []

    /// The batches that contain the deliverable spans.
    public private(set) var batches: [StoredBatch] = []

    /// The offset whose batch the source did not have, if the offer ended there.
    public private(set) var missingOffset: Offset?

    /// The deliverable records that the group has never acquired.
    public private(set) var newRecordCount: Int64 = 0

    private let budget: ShareBudget
    private var recordCount: Int64 = 0
    private var byteCount = 0
    private var steps = 0

    /// Plans an acquisition of records before `end`.
    ///
    /// A record's last attempt is offered alone, so that a record that crashes its consumers does not use up
    /// the attempts of its neighbours. As in Kafka, that applies only to limits above two.
    ///
    /// Failing records are left out. With `retry`, from `SharePartition.nextRetry`, only that one is offered.
    public init(
        from share: SharePartition,
        before end: Offset,
        _ rules: ShareRules,
        _ budget: ShareBudget,
        retry: Offset? = nil,
        source: Source
    ) {
        self.budget = budget
        if let retry {
            _ = take(retry..<retry.next, atMost: 1, source)
            return
        }
        for range in share.ranges where range.isOffered(under: rules) {
            guard range.offsets.lowerBound < end else { return }
            let isAlone =
                rules.deliveryLimit.map { $0 > 2 && range.deliveryCount >= $0 - 1 } ?? false
            guard !isAlone || recordCount == 0 else { return }
            let offsets = range.offsets.lowerBound..<min(range.offsets.upperBound, end)
            guard take(offsets, atMost: isAlone ? 1 : offsets.length, source),
                !isAlone || recordCount == 0
            else { return }
        }
        guard share.endOffset < end, case let room = share.room(rules), room > 0 else { return }
        let redeliveredCount = recordCount
        _ = take(share.endOffset..<end, atMost: room, source)
        newRecordCount = recordCount - redeliveredCount
    }

    /// Adds up to `limit` deliverable offsets, and returns whether it reached the end of the range.
    private mutating func take(
        _ offsets: Range<Offset>,
        atMost limit: Int64,
        _ source: Source
    ) -> Bool {
        var (next, limit) = (offsets.lowerBound, limit)
        while next < offsets.upperBound {
            steps += 1
            guard steps <= ShareLimits.offerStepsMax else { return false }
            guard let (batch, isDeliverable) = source(next) else {
                missingOffset = next
                return false
            }
            let isGap = batch.baseOffset > next
            var end = min(isGap ? batch.baseOffset : batch.lastOffset.next, offsets.upperBound)
            if isDeliverable, !isGap {
                let count = min(end - next, limit, allowance(in: batch))
                guard count > 0 else { return false }
                add(count, in: batch)
                limit -= count
                end = next + count
            }
            add(ShareSpan(next..<end, isDeliverable: isDeliverable && !isGap))
            next = end
        }
        return true
    }

    /// How many records of a batch the budget still has room for.
    private func allowance(in batch: StoredBatch) -> Int64 {
        let remaining = budget.recordsMax - recordCount
        if batches.last?.baseOffset != batch.baseOffset {
            let fits = byteCount + batch.byteCount <= budget.bytesMax
            guard remaining > 0, fits || batches.isEmpty && budget.takesOversizedBatch else {
                return 0
            }
        }
        return budget.isExact ? remaining : .max
    }

    private mutating func add(_ count: Int64, in batch: StoredBatch) {
        recordCount += count
        guard batches.last?.baseOffset != batch.baseOffset else { return }
        batches.append(batch)
        byteCount += batch.byteCount
    }

    private mutating func add(_ span: ShareSpan) {
        guard let last = spans.last, last.isDeliverable == span.isDeliverable,
            last.offsets.upperBound == span.offsets.lowerBound
        else { return spans.append(span) }
        spans[spans.count - 1].offsets = last.offsets.lowerBound..<span.offsets.upperBound
    }
}

extension StoredBatch {
    /// Whether a share group delivers the batch; `aborted` is called only for a transactional one.
    public func isDeliverable(
        under isolation: Isolation,
        aborted: () -> [AbortedTransaction]
    ) -> Bool {
        guard let header else { return true }
        guard !header.attributes.isControl, header.recordCount > 0 else { return false }
        guard isolation == .readCommitted, header.attributes.isTransactional else { return true }
        return !aborted().contains {
            $0.producerID == header.producerID && $0.firstOffset <= baseOffset
                && baseOffset <= $0.lastOffset
        }
    }
}

extension Partition {
    /// The batch that contains an offset or else the next one; nil unless the offset is in memory.
    public func batchInMemory(from offset: Offset) -> StoredBatch? {
        guard offset >= memoryStartOffset else { return nil }
        var place = log.place(of: offset)
        return log.batch(at: &place)
    }
}
