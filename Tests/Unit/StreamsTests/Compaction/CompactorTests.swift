import MartletModel
import MartletStreams
import Testing

@Suite struct CompactorTests {
    private func keyed(
        _ records: [(key: ByteSlice?, value: ByteSlice?)],
        codec: CompressionCodec = .none
    ) -> ByteSlice {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        for (index, record) in records.enumerated() {
            builder.add(
                key: record.key,
                value: record.value,
                timestamp: 1_000 + Int64(index),
                headers: [("h", record.value)]
            )
        }
        return builder.batch
    }

    private func replica(_ batches: ByteSlice...) throws -> CompactedReplica {
        var replica = CompactedReplica()
        for batch in batches { try replica.partition.take(batch) }
        return replica
    }

    private func compact(
        _ replica: inout CompactedReplica,
        before end: Int64,
        at time: Int64 = 0
    ) throws {
        _ = try replica.partition.compact(
            before: Offset(end),
            tombstonesFor: 100,
            at: GroupTime(time)
        ).get()
        try replica.compact(keysMax: 100)
    }

    @Test func whatStaysIsAsItWas() throws {
        var replica = try replica(
            keyed([("a", "1"), ("b", "2"), ("c", "3")]),
            keyed([("b", "4")]),
            keyed([("z", "")])
        )
        let before = replica.partition
        try compact(&replica, before: 4)
        let records = replica.batches.flatMap(\.allRecords)
        #expect(records.map(\.offset.number) == [0, 2, 3, 4])
        #expect(records.map(\.timestamp) == [1_000, 1_002, 1_000, 1_000])
        #expect(records.map { $0.headers.map(\.value) } == [["1"], ["3"], ["4"], [""]])
        let first = try #require(replica.batches.first)
        #expect(first.hasSoundChecksum)
        #expect(first.lastOffset == Offset(2))
        #expect(first.header?.recordCount == 2)
        #expect(first.maxTimestamp == 1_002)
        #expect(replica.partition.highWatermark == before.highWatermark)
    }

    @Test func theLatestTimeIsThatOfWhatStays() throws {
        var replica = try replica(keyed([("a", "1"), ("b", "2")]), keyed([("b", "3")]), batch())
        try compact(&replica, before: 3)
        #expect(replica.batches.map(\.maxTimestamp) == [1_000, 1_000, 1_000])
    }

    @Test func recordsWithoutKeysGo() throws {
        var replica = try replica(batch(2), keyed([("a", "1"), (nil, "2")]), batch())
        try compact(&replica, before: 5)
        #expect(replica.batches.flatMap(\.allRecords).map(\.offset.number) == [2, 4])
    }

    @Test func whatDoesNotDecodeStays() throws {
        // It says that it is compressed, and nobody can decompress it.
        let odd = keyed([("a", "1"), ("a", "2")], codec: .zstd)
        var replica = try replica(keyed([("a", "0")]), odd, keyed([("b", "3")]))
        _ = try replica.partition.compact(before: Offset(3), tombstonesFor: 0, at: .zero).get()
        replica.flush()
        var compactor = Compactor(replica.partition)
        for batch in replica.batches { _ = compactor.learn(batch, payload: nil) }
        #expect(replica.batches.allSatisfy { compactor.left(of: $0, payload: nil) == .whole })
    }

    @Test func aBatchWithMoreKeysThanTheLimitDoesNotStopTheNextCompaction() throws {
        let large = keyed([("a", "1"), ("b", "2"), ("c", "3")])
        var replica = try replica(large, large, large)
        replica.flush()
        let target = Compaction(end: Offset(9), tombstonesEnd: .zero)
        var compactor = Compactor(target, after: Offset(3), keysMax: 2)
        _ = replica.batches.allSatisfy {
            compactor.learn($0, payload: $0.received[RecordBatchHeader.byteCount..<$0.byteCount])
        }
        #expect(compactor.compaction.end == Offset(6))
    }

    @Test func aTombstoneIsThereForItsTime() throws {
        var replica = try replica(keyed([("a", "1")]), keyed([("a", nil)]), keyed([("b", "2")]))
        try compact(&replica, before: 3, at: 1_000)
        #expect(replica.batches.map(\.baseOffset.number) == [1, 2])
        try compact(&replica, before: 3, at: 1_099)
        #expect(replica.batches.map(\.baseOffset.number) == [1, 2])
        try compact(&replica, before: 3, at: 1_100)
        #expect(replica.batches.map(\.baseOffset.number) == [2])
    }

    @Test func anIdlePartitionExpiresItsTombstonesAndThenRests() throws {
        var replica = try replica(keyed([("a", "1")]), keyed([("a", nil)]), keyed([("b", "2")]))
        try compact(&replica, before: 3)
        var times: [Int64] = []
        for time in Int64(0)..<300
        where replica.partition.needsTombstoneExpiry(after: 100, at: GroupTime(time)) {
            #expect(replica.batches.count == 2)
            try compact(&replica, before: 3, at: time)
            times.append(time)
        }
        #expect(times == [13, 26, 39, 52, 65, 78, 91, 100])
        #expect(replica.batches.map(\.baseOffset.number) == [2])
    }

    @Test func theLastRecordStaysUntilThereIsAnother() throws {
        var replica = try replica(keyed([("a", "1")]), keyed([("a", nil)]))
        try compact(&replica, before: 2)
        try compact(&replica, before: 2, at: 1_000)
        #expect(replica.batches.map(\.baseOffset.number) == [1])
        try replica.partition.take(keyed([("b", "2")]))
        try compact(&replica, before: 3, at: 1_000)
        #expect(replica.batches.map(\.baseOffset.number) == [2])
    }

    @Test func producersAreKnownWhenAllTheirRecordsAreGone() throws {
        var partition = Partition()
        try partition.take(sequenced(0, count: 3))
        try partition.take(keyed([("a", "1")]))
        var replica = CompactedReplica()
        replica.partition = partition
        try compact(&replica, before: 4)
        #expect(replica.batches.map(\.baseOffset.number) == [3])
        let again = try replica.partition.append(
            sequenced(0, count: 3),
            epoch: LeaderEpoch(1),
            at: .zero
        ).get()
        #expect(again.isDuplicate)
        #expect(try replica.partition.take(sequenced(3)) == 4)
    }

    @Test func nothingUndecidedIsCompacted() throws {
        var partition = Partition()
        #expect(partition.compactableEnd == .zero)
        try partition.take(batch(5))
        #expect(partition.compactableEnd == Offset(5))
        try partition.take(sequenced(0, isTransactional: true))
        try partition.take(batch(5))
        #expect(partition.compactableEnd == Offset(5))
        let refused = partition.compact(before: Offset(6), tombstonesFor: 0, at: .zero)
        let refusal = PartitionRefusal.offsetOutOfRange(
            logStart: .zero,
            highWatermark: Offset(11)
        )
        #expect(refused == .failure(refusal))
        #expect(partition.compaction == Compaction())
    }

    @Test func aSnapshotSaysHowFarItIs() throws {
        var partition = Partition()
        try partition.take(batch(100))
        for (end, time) in [(10, 0), (20, 50), (100, 110)] as [(Int64, Int64)] {
            _ = try partition.compact(
                before: Offset(end),
                tombstonesFor: 100,
                at: GroupTime(time)
            ).get()
        }
        let compaction = Compaction(end: Offset(100), tombstonesEnd: Offset(10))
        #expect(partition.compaction == compaction)
        let chunks = SnapshotTests.chunks(of: partition)
        var back = try SnapshotTests.assembled(chunks)
        #expect(back.compaction == compaction)
        #expect(SnapshotTests.chunks(of: back) == chunks)
        _ = back.compact(before: Offset(100), tombstonesFor: 100, at: GroupTime(150))
        #expect(back.compaction.tombstonesEnd == Offset(20))
    }
}
