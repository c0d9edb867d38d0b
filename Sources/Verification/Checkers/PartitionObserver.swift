public import MartletModel

/// Sees one partition's log through all of its replicas, and what clients are told of it.
///
/// It keeps the log as whoever applied it first had it: every other replica, every acknowledgement and
/// every read is held against that. Each check costs a search by halving at most.
public struct PartitionObserver: Sendable {
    public let name: String

    /// From offset 0 on, without a gap.
    public private(set) var batches: [ObservedBatch] = []

    /// How many records of each source are in the log; looked up only.
    private var written: [UInt64: UInt64] = [:]

    /// Transactions that are not decided, by producer; looked up only.
    private var open: [ProducerID: [UInt64]] = [:]

    /// How each transaction ended here, by its source; looked up only.
    private var verdicts: [UInt64: Bool] = [:]

    /// Where each key's records are, in order; looked up only.
    private(set) var places: [UInt32: [Offset]] = [:]

    public init(name: String) { self.name = name }

    public var endOffset: Offset { batches.last.map { $0.lastOffset.next } ?? .zero }

    /// How a transaction ended here; nil if it is open, or was never here.
    public func verdict(on transaction: UInt64) -> Bool? { verdicts[transaction] }

    public func recordCount(of source: UInt64) -> UInt64 { written[source] ?? 0 }

    /// A replica has the batch in its log.
    public mutating func holds(_ batch: ObservedBatch, on node: NodeID) throws(Violation) {
        let end = endOffset
        guard batch.baseOffset != end else { return try append(batch) }
        guard batch.baseOffset < end else {
            throw Violation(
                .offsetAgreement,
                "\(name) goes on at \(batch.baseOffset) on node \(node), and nobody had \(end)"
            )
        }
        let known = self.batch(holding: batch.baseOffset)
        guard known == batch else {
            throw Violation(
                .offsetAgreement,
                "node \(node) has \(batch) in \(name), another had "
                    + (known.map { "\($0)" } ?? "nothing")
            )
        }
    }

    private mutating func append(_ batch: ObservedBatch) throws(Violation) {
        switch batch.content {
        case .marker(let isCommitted):
            for transaction in open.removeValue(forKey: batch.producer) ?? [] {
                verdicts[transaction] = isCommitted
            }
        case .records(let source, let first, let isTransactional):
            let expected = written[source] ?? 0
            guard first == expected else {
                throw Violation(
                    .recordOrder,
                    "\(name) gives record \(first) of source \(source) the offset "
                        + "\(batch.baseOffset), where \(expected) was to follow"
                )
            }
            written[source] = first + batch.count
            if isTransactional { try join(source, of: batch) }
            for record in batch.records {
                if let key = record.key { places[key, default: []].append(record.offset) }
            }
        }
        batches.append(batch)
    }

    private mutating func join(
        _ transaction: UInt64,
        of batch: ObservedBatch
    ) throws(Violation) {
        guard verdicts[transaction] == nil else {
            throw Violation(
                .transactionAtomicity,
                "\(name) takes a record of transaction \(transaction) at \(batch.baseOffset), "
                    + "behind its end"
            )
        }
        let others = open[batch.producer] ?? []
        if !others.contains(transaction) { open[batch.producer] = others + [transaction] }
    }

    public func batch(holding offset: Offset) -> ObservedBatch? {
        index(holding: offset).map { batches[$0] }
    }

    func index(holding offset: Offset) -> Int? {
        var range = 0..<batches.count
        while !range.isEmpty {
            let middle = (range.lowerBound + range.upperBound) / 2
            let batch = batches[middle]
            if batch.lastOffset < offset {
                range = middle + 1..<range.upperBound
            } else if batch.baseOffset > offset {
                range = range.lowerBound..<middle
            } else {
                return middle
            }
        }
        return nil
    }

    /// A client was told that its records, from `first` on, lie at the offset.
    public func acknowledged(
        _ first: UInt64,
        of source: UInt64,
        at offset: Offset
    ) throws(Violation) {
        let batch = batch(holding: offset)
        if case .records(source, first, _) = batch?.content, batch?.baseOffset == offset { return }
        throw Violation(
            .recordDurability,
            "record \(first) of source \(source) was acknowledged at \(offset) of \(name), where "
                + (batch.map { "\($0) is" } ?? "nothing is")
        )
    }
}

// What readers are given.
extension PartitionObserver {
    /// A reader who asked for `offset` was given nothing, and may see what lies before `end`.
    public func checkNothing(upTo end: Offset, for offset: Offset) throws(Violation) {
        guard offset < end else { return }
        throw Violation(
            .readStability,
            "who reads \(name) from \(offset) on is given nothing, and might read up to \(end)"
        )
    }

    /// Whether a reader of what is committed was to see the batch.
    public func checkVisible(_ batch: ObservedBatch, _ isVisible: Bool) throws(Violation) {
        guard case .records(let source, _, isTransactional: true) = batch.content else { return }
        guard let verdict = verdicts[source] else {
            throw Violation(
                .transactionAtomicity,
                "transaction \(source) is read at \(batch.baseOffset) of \(name) before its end"
            )
        }
        guard verdict == isVisible else {
            throw Violation(
                .transactionAtomicity,
                "transaction \(source) is \(verdict ? "committed" : "aborted") in \(name), and its "
                    + "records at \(batch.baseOffset) are \(isVisible ? "" : "not ")seen"
            )
        }
    }

    /// `former` is what the reader was told last, under an epoch that is not later.
    public func checkEnds(_ ends: PartitionEnds, after former: PartitionEnds) throws(Violation) {
        guard
            ends.highWatermark < former.highWatermark
                || ends.lastStableOffset < former.lastStableOffset
                || ends.highWatermark < ends.lastStableOffset
        else { return }
        throw Violation(.risingEnds, "\(name) has \(ends) for a reader who was told \(former)")
    }
}

/// How far a partition goes, as a reader is told with each answer.
public struct PartitionEnds: Sendable, Equatable, CustomStringConvertible {
    public var highWatermark: Offset
    public var lastStableOffset: Offset

    public init(highWatermark: Offset, lastStableOffset: Offset) {
        self.highWatermark = highWatermark
        self.lastStableOffset = lastStableOffset
    }

    /// Of who has been told nothing.
    public static let none = PartitionEnds(highWatermark: .zero, lastStableOffset: .zero)

    public var description: String {
        "high watermark \(highWatermark) and last stable offset \(lastStableOffset)"
    }
}
