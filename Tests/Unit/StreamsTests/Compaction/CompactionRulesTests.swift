import MartletModel
import MartletStreams
import Testing

@Suite struct CompactionRulesTests {
    /// A hundred records in pieces of ten, one a second, each of as many bytes.
    private let extents = (1...10).map { (number: Int64) in
        LogExtent(end: Offset(number * 10), byteCount: 1_000, maxTimestamp: number * 1_000)
    }

    private func partition(compactedBefore end: Int64 = 0) throws -> Partition {
        var partition = Partition()
        try partition.take(batch(100))
        _ = try partition.compact(before: Offset(end), tombstonesFor: 0, at: .zero).get()
        return partition
    }

    @Test func allThatIsDecidedIsCompacted() throws {
        let end = CompactionRules().end(of: try partition(), extents, now: 10_000)
        #expect(end == Offset(100))
    }

    @Test func youngRecordsWait() throws {
        let rules = CompactionRules(lagMillisecondsMin: 4_000)
        #expect(rules.end(of: try partition(), extents, now: 10_000) == Offset(60))
        #expect(rules.end(of: try partition(), extents, now: 4_999) == nil)
    }

    @Test func aFewNewRecordsWaitForMore() throws {
        let rules = CompactionRules()
        #expect(rules.end(of: try partition(compactedBefore: 60), extents, now: 10_000) == nil)
        #expect(
            rules.end(of: try partition(compactedBefore: 50), extents, now: 10_000) == Offset(100)
        )
        let eager = CompactionRules(dirtyPerMille: 0)
        #expect(
            eager.end(of: try partition(compactedBefore: 90), extents, now: 10_000) == Offset(100)
        )
    }

    @Test func oldOnesDoNotWaitForever() throws {
        let rules = CompactionRules(lagMillisecondsMax: 2_000)
        let partition = try partition(compactedBefore: 90)
        #expect(rules.end(of: partition, extents, now: 12_000) == nil)
        #expect(rules.end(of: partition, extents, now: 12_001) == Offset(100))
    }

    @Test func laterRecordsDoNotPostponeCompaction() throws {
        var extents = extents
        extents[9].maxTimestamp = 99_000
        let rules = CompactionRules(lagMillisecondsMax: 2_000)
        let partition = try partition(compactedBefore: 90)
        #expect(rules.end(of: partition, extents, now: 12_000) == nil)
        #expect(rules.end(of: partition, extents, now: 12_001) == Offset(100))
    }

    @Test func nothingIsDoneTwice() throws {
        let partition = try partition(compactedBefore: 100)
        #expect(CompactionRules(dirtyPerMille: 0).end(of: partition, extents, now: .max) == nil)
        #expect(CompactionRules().end(of: Partition(), [], now: 0) == nil)
    }

    @Test func whatIsUndecidedWaits() throws {
        var partition = Partition()
        try partition.take(batch(50))
        try partition.take(sequenced(0, isTransactional: true))
        try partition.take(batch(49))
        #expect(CompactionRules().end(of: partition, extents, now: 10_000) == Offset(50))
    }

    @Test func memoryIsPiecesOfTheLog() throws {
        var partition = Partition()
        for _ in 0..<300 { try partition.take(batch()) }
        let extents = partition.extents()
        #expect(extents.map(\.end) == [Offset(256), Offset(300)])
        #expect(extents.reduce(0) { $0 + $1.byteCount } == partition.byteCount)
        #expect(extents.allSatisfy { $0.maxTimestamp == 1_000 })
    }
}
