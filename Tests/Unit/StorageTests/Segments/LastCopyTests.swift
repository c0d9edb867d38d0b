import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// A follower that missed a compaction catches up from a leader that has lost all of its records.
struct LastCopyTests {
    /// A committed record, an aborted one and a committed one, at offsets 0, 2 and 4.
    private func transactions() throws -> Partition {
        var partition = Partition()
        for (number, verdict) in [TransactionVerdict.commit, .abort, .commit].enumerated() {
            let producer = ProducerID(Int64(number + 1))
            var builder = BatchBuilder(
                attributes: BatchAttributes(isTransactional: true),
                producerID: producer,
                producerEpoch: ProducerEpoch(0),
                baseSequence: 0
            )
            builder.add(key: ByteSlice("key \(number)"), value: "value", timestamp: 1)
            _ = try partition.append(builder.batch, epoch: LeaderEpoch(2), at: .zero).get()
            let marker = TransactionMarker(
                producerID: producer,
                producerEpoch: ProducerEpoch(0),
                verdict: verdict,
                coordinatorEpoch: 0,
                timestamp: 1,
                isEpochOwn: false
            )
            _ = try partition.write(marker, epoch: LeaderEpoch(2), at: .zero).get()
        }
        return partition
    }

    @Test func transactionsOfUnknownOutcomeAreUsableOnlyPastTheCompactionTarget() throws {
        let read = try transactions().read(
            from: .zero,
            bytesMax: 4_096,
            isolation: .readUncommitted
        )
        let copy = RecordCopy(of: .zero..<Offset(6), from: read.batches, compaction: nil)
        let target = Compaction(end: Offset(6), tombstonesEnd: .zero)
        #expect(copy.verdict(joining: Compaction(), target: Compaction()) == .usable)
        #expect(copy.verdict(joining: Compaction(), target: target) == .notYet)
    }

    @Test(arguments: [true, false], [Int64(0), 2])
    func itKeepsWhatIsNeitherAbortedNorPossiblyDeleted(isFlushed: Bool, tombstonesEnd: Int64) throws
    {
        let (disk, leaderDisk, stale) = (MemoryDisk(), MemoryDisk(), try transactions())
        let follower = try opened(on: disk, .small(1 << 20))
        if isFlushed { try follower.write(stale, whole: true) }
        let held = try follower.sync()
        try follower.rest()

        var current = stale
        let leader = try opened(on: leaderDisk, .small(1 << 20))
        try leader.write(current, whole: true)
        _ = try leader.sync()
        _ = try current.compact(before: Offset(tombstonesEnd), tombstonesFor: 0, at: .zero).get()
        _ = try current.compact(before: Offset(6), tombstonesFor: .max, at: .zero).get()
        let segment = try #require(try leader.compact(current).segments.first)
        current.forgetCompacted(before: Offset(6))
        try leaderDisk.delete(SegmentFiles(in: "groups", of: GroupID(2_000)).path(of: segment))
        try leader.repair(SegmentRepair(segment, copies: [], allowsMissing: true))

        let intake = try SegmentIntake(
            on: disk,
            in: "groups",
            of: GroupID(2_000),
            wanted: leader.manifest,
            held: held,
            partitions: (current, stale)
        )
        try #require(intake.missing == nil)
        let manifest = try intake.finished()
        let kept = try opened(on: disk, manifest: manifest).all(from: tombstonesEnd)
        let expected: [Int64] = tombstonesEnd == 0 ? [0, 1, 3, 4, 5] : [3, 4, 5]
        #expect(kept.map(\.baseOffset.number) == expected)
        #expect(manifest.segments[0].isMissing == (tombstonesEnd > 0))
        #expect(manifest.compaction.end == Offset(tombstonesEnd))
    }
}
