import MartletModel
import MartletStreams
import Testing

struct RetentionTests {
    private var partition = Partition()
    private var arrivals = ArrivalTimes(unknownBefore: .zero)
    private var policy = RollPolicy()

    private func decision(
        _ oldest: Int64?,
        _ bytesMax: Int? = nil,
        of extent: LogExtent? = nil
    ) -> RetentionDecision {
        let extents = extent.map { [$0] } ?? partition.extents(policy: policy)
        return RetentionRules(oldest: oldest, bytesMax: bytesMax)
            .decide(for: partition, extents, policy: policy, arrivals: arrivals)
    }

    @Test mutating func wholeChunksExpire() throws {
        for number in 0..<1_024 as Range<Int64> { try partition.take(batch(timestamp: number)) }
        #expect(decision(nil).logStart == nil)
        #expect(decision(255).logStart == nil)
        #expect(decision(256).logStart == Offset(256))
        #expect(decision(5_000).logStart == Offset(1_024))
        let half = partition.byteCount / 2
        #expect(decision(nil, half).logStart == Offset(512))
        #expect(decision(nil, half + 1).logStart == Offset(256))
        try partition.take(sequenced(0, isTransactional: true))
        #expect(decision(5_000, 0).logStart == Offset(1_024))
    }

    @Test mutating func theRollPolicySplitsChunks() throws {
        for number in 0..<100 as Range<Int64> { try partition.take(batch(timestamp: number)) }
        policy = RollPolicy(milliseconds: 10)
        #expect(decision(9).logStart == nil)
        #expect(decision(25).logStart == Offset(20))
        _ = try partition.deleteRecords(before: Offset(20), at: .zero).get()
        #expect(decision(25).logStart == nil)
        policy = RollPolicy(bytes: 4 * batch().count)
        #expect(decision(nil, 10 * batch().count).logStart == Offset(88))
    }

    @Test mutating func undatedRecordsExpireByArrival() throws {
        try partition.take(batch(timestamp: 1))
        for second in 1...2_000 as ClosedRange<Int64> {
            try partition.take(batch(timestamp: -1))
            arrivals.noteUndatedBatch(endingAt: partition.highWatermark)
            arrivals.checkpoint(at: second * 1_000, logStart: .zero)
        }
        #expect(decision(1_000).logStart == nil)
        for second in [2, 50, 700, 1_999] as [Int64] {
            let start = try #require(decision(second * 1_000).logStart).number
            #expect(start <= second && start >= second - second / 100)
        }
        #expect(decision(2_000_001).logStart == Offset(2_001))
    }

    @Test mutating func afterARestartUndatedRecordsExpireByFileTime() throws {
        try partition.take(batch(10, timestamp: -1))
        arrivals = ArrivalTimes(unknownBefore: Offset(10))
        var extent = LogExtent(
            end: Offset(10),
            byteCount: 1,
            maxTimestamp: -1,
            hasUndatedBatches: true
        )
        extent.isUnscanned = true
        #expect(decision(900, of: extent).needsScan)
        #expect(decision(900, of: extent).logStart == nil)
        extent.isUnscanned = false
        extent.modifiedAt = 900
        #expect(decision(900, of: extent) == RetentionDecision())
        #expect(decision(901, of: extent).logStart == Offset(10))
    }
}
