import MartletCheckers
import MartletModel
import Testing

/// What may be missing for who reads a compacted topic.
@Suite struct CompactedReadsTests {
    private static let key: UInt32 = 1
    private let all = CompactionBounds(end: Offset(10), tombstonesEnd: Offset(10))

    private func batch(
        at base: Int64,
        key: UInt32 = key,
        isTombstone: Bool = false,
        transaction: UInt64? = nil
    ) -> ObservedBatch {
        ObservedBatch(
            baseOffset: Offset(base),
            lastOffset: Offset(base),
            leaderEpoch: LeaderEpoch(1),
            producer: ProducerID(Int64(transaction ?? 0)),
            contentHash: UInt32(base),
            content: .records(
                source: transaction ?? UInt64(100 + base),
                first: 0,
                isTransactional: transaction != nil
            ),
            records: [
                ObservedRecord(
                    offset: Offset(base),
                    key: key,
                    isTombstone: isTombstone,
                    contentHash: UInt32(base)
                )
            ]
        )
    }

    private func marker(at base: Int64, of transaction: UInt64) -> ObservedBatch {
        var marker = batch(at: base, transaction: transaction)
        marker.content = .marker(isCommitted: false)
        marker.records = []
        return marker
    }

    private func verdict(
        _ read: [Int],
        of log: [ObservedBatch],
        _ bounds: CompactionBounds
    ) throws -> Invariant? {
        var observer = PartitionObserver(name: "p")
        for batch in log { try observer.holds(batch, on: NodeID(1)) }
        do throws(Violation) {
            try observer.checkRead(read.map { log[$0] }, for: .zero, bounds)
            return nil
        } catch {
            return error.invariant
        }
    }

    @Test func aValueMayGoOnceItsKeyHasALaterOne() throws {
        let log = [batch(at: 0), batch(at: 1), batch(at: 2, key: 2)]
        #expect(try verdict([1, 2], of: log, all) == nil)
        #expect(try verdict([0, 2], of: log, all) == .latestValue)
        #expect(try verdict([1, 2], of: log, .none) == .readStability)
        let early = CompactionBounds(end: Offset(1), tombstonesEnd: .zero)
        #expect(try verdict([1, 2], of: log, early) == .latestValue)
    }

    @Test func aDeletionIsSeenForItsTimeAndGoesWithWhatItDeleted() throws {
        let log = [batch(at: 0), batch(at: 1, isTombstone: true), batch(at: 2, key: 2)]
        let early = CompactionBounds(end: Offset(10), tombstonesEnd: Offset(1))
        #expect(try verdict([1, 2], of: log, early) == nil)
        #expect(try verdict([2], of: log, early) == .latestValue)
        #expect(try verdict([2], of: log, all) == nil)
        #expect(try verdict([0, 2], of: log, all) == .latestValue)
    }

    @Test func onlyASupersededTombstoneMayGoBeforeTheValueItDeleted() throws {
        let deleted = [batch(at: 0), batch(at: 1, isTombstone: true)]
        let written = deleted + [batch(at: 2), batch(at: 3, key: 2)]
        #expect(try verdict([0, 2, 3], of: written, all) == nil)
        #expect(try verdict([0, 3], of: written, all) == .latestValue)
        let deletedAgain = deleted + [batch(at: 2, isTombstone: true), batch(at: 3, key: 2)]
        #expect(try verdict([0, 2, 3], of: deletedAgain, all) == nil)
        #expect(try verdict([0, 3], of: deletedAgain, all) == .latestValue)
        let aborted = deleted + [batch(at: 2, transaction: 7), marker(at: 3, of: 7)]
        #expect(try verdict([0, 3], of: aborted, all) == .latestValue)
    }

    @Test func whatWasAbortedReplacesNothing() throws {
        let log = [
            batch(at: 0), batch(at: 1, transaction: 7), marker(at: 2, of: 7), batch(at: 3, key: 2),
        ]
        #expect(try verdict([0, 2, 3], of: log, all) == nil)
        #expect(try verdict([2, 3], of: log, all) == .latestValue)
        let early = CompactionBounds(end: Offset(10), tombstonesEnd: Offset(1))
        #expect(try verdict([0, 3], of: log, early) == .latestValue)
    }

    @Test func whatIsLeftOfABatchIsAsItWas() throws {
        var whole = batch(at: 0)
        whole.lastOffset = Offset(1)
        whole.records.append(
            ObservedRecord(offset: Offset(1), key: Self.key, isTombstone: false, contentHash: 1)
        )
        var observer = PartitionObserver(name: "p")
        try observer.holds(whole, on: NodeID(1))
        var left = whole
        left.contentHash = 99
        left.records.removeFirst()
        #expect(try observer.checkRead([left], for: .zero, all) == 1)
        left.records[0].contentHash = 2
        #expect(throws: Violation.self) { try observer.checkRead([left], for: .zero, all) }
    }
}
