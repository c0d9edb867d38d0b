import MartletCheckers
import MartletModel
import Testing

@Suite struct TimestampChecksTests {
    private var log = PartitionObserver(name: "p")

    init() throws {
        let records = zip(Int64(0)..., [10, 30, 20] as [Int64]).map {
            ObservedRecord(
                offset: Offset($0),
                key: nil,
                isTombstone: false,
                contentHash: 0,
                timestamp: $1
            )
        }
        let batch = ObservedBatch(
            baseOffset: .zero,
            lastOffset: Offset(2),
            leaderEpoch: LeaderEpoch(1),
            producer: ProducerID(1),
            contentHash: 0,
            content: .records(source: 1, first: 0, isTransactional: false),
            records: records
        )
        try log.holds(batch, on: NodeID(1))
    }

    @Test func aLookupMustFindTheFirstVisibleMatch() throws {
        let all = Offset.zero..<Offset(3)
        try log.checkLookup(of: 20, found: (Offset(1), 30), visible: all)
        try log.checkLookup(of: 20, found: (Offset(2), 20), visible: Offset(2)..<Offset(3))
        try log.checkLookup(of: 20, found: nil, visible: .zero..<Offset(1))
        let wrong: [(Offset, Int64)?] = [nil, (.zero, 10), (Offset(1), 20), (Offset(2), 20)]
        for found in wrong {
            #expect(throws: Violation.self) {
                try log.checkLookup(of: 20, found: found, visible: all)
            }
        }
    }

    @Test func onlyOldRecordsMayExpire() throws {
        try log.checkExpiry(of: .zero..<Offset(1), oldest: 30)
        #expect(throws: Violation.self) { try log.checkExpiry(of: .zero..<Offset(2), oldest: 30) }
    }
}
