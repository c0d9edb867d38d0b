import MartletController
import MartletModel
import MartletStorage
import MartletStreams
import Testing

@testable import MartletGroups

/// The decisions of a repair: where to look, what to take, and what stands in for lost records.
@Suite struct RecordRepairTests {
    private func range(_ start: Int64, _ end: Int64) -> Range<Offset> {
        Offset(start)..<Offset(end)
    }

    private func compaction(_ end: Int64, tombstones: Int64 = 0) -> Compaction {
        Compaction(end: Offset(end), tombstonesEnd: Offset(tombstones))
    }

    /// Searches 10..<20; each source is given by the offsets that it lacks, or nil if it is silent.
    private func search(_ peers: [Range<Offset>?]) -> CopySearch {
        let sources = peers.indices.map { CopySearch.Source.peer(NodeID(UInt64($0))) }
        var search = CopySearch(for: [range(10, 20)], in: [.memory] + sources)
        while let (source, wanted) = search.request {
            let lacking = sources.firstIndex(of: source).map { peers[$0] } ?? range(0, 100)
            guard let lacking else {
                search.receive(.unknown)
                continue
            }
            let end =
                lacking.lowerBound > wanted.lowerBound
                ? min(lacking.lowerBound, wanted.upperBound) : wanted.upperBound
            let copy = RecordCopy(offsets: wanted.lowerBound..<end, batches: [], compaction: nil)
            search.receive(
                lacking.contains(wanted.lowerBound)
                    ? .absent(until: lacking.upperBound) : .copy(copy)
            )
        }
        return search
    }

    @Test func onlyWhatEverySourceLacksIsLost() {
        let found = search([range(8, 15), range(13, 18)])
        #expect(found.copies.map(\.offsets) == [range(10, 13), range(15, 20)])
        #expect(found.lost == [range(13, 15)] && !found.isInconclusive)
    }

    @Test func aSilentSourceMayHaveWhatTheOthersLack() {
        let found = search([nil, range(13, 18)])
        #expect(found.copies.map(\.offsets) == [range(10, 13), range(18, 20)])
        #expect(found.lost.isEmpty && found.isInconclusive)
    }

    @Test func aCopyMustNotBringBackOrUncancelRecords() {
        func verdict(own: Compaction, theirs: Compaction?) -> CopyVerdict {
            let copy = RecordCopy(offsets: range(10, 20), batches: [], compaction: theirs)
            return copy.verdict(joining: own, target: compaction(50, tombstones: 30))
        }
        #expect(verdict(own: compaction(5), theirs: compaction(10, tombstones: 5)) == .usable)
        #expect(verdict(own: compaction(5), theirs: compaction(50, tombstones: 10)) == .usable)
        #expect(verdict(own: compaction(30), theirs: compaction(50, tombstones: 30)) == .usable)
        let again = CopyVerdict.needsAnotherCompaction(from: Offset(10))
        #expect(verdict(own: compaction(30, tombstones: 10), theirs: compaction(5)) == again)
        #expect(verdict(own: compaction(30, tombstones: 11), theirs: compaction(5)) == .notYet)
        #expect(verdict(own: compaction(5), theirs: compaction(60)) == .notYet)
        #expect(verdict(own: compaction(5), theirs: nil) == .notYet)
        let ahead = compaction(50, tombstones: 11)
        #expect(verdict(own: compaction(5), theirs: ahead) == .needsEarlierRecords(ahead))
    }

    private func partitionWithAnAbort() throws -> Partition {
        var partition = Partition()
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: true),
            producerID: ProducerID(7),
            producerEpoch: ProducerEpoch(0),
            baseSequence: 0
        )
        builder.add(key: nil, value: "aborted", timestamp: 1)
        _ = try partition.append(builder.batch, epoch: LeaderEpoch(2), at: .zero).get()
        let marker = TransactionMarker(
            producerID: ProducerID(7),
            producerEpoch: ProducerEpoch(0),
            verdict: .abort,
            coordinatorEpoch: 0,
            timestamp: 1,
            isEpochOwn: false
        )
        _ = try partition.write(marker, epoch: LeaderEpoch(2), at: .zero).get()
        return partition
    }

    @Test func markersKeepAbortsAndTheEndOfALostRange() throws {
        let partition = try partitionWithAnAbort()
        let markers = partition.markers(replacing: range(1, 5), timestamp: 1)
        #expect(markers.map(\.baseOffset.number) == [1, 4])
        #expect(markers.map { $0.header?.producerID } == [ProducerID(7), ProducerID(.max)])
        #expect(
            markers.allSatisfy {
                $0.header?.attributes.isControl == true && $0.leaderEpoch == LeaderEpoch(2)
            }
        )
        #expect(partition.markers(replacing: range(0, 2), timestamp: 1).count == 1)
    }

    @Test func aCopyIsVerifiedWhenItArrives() throws {
        let batches = try partitionWithAnAbort().read(
            from: .zero,
            bytesMax: .max,
            isolation: .readUncommitted
        ).batches
        var copy = RecordCopy(offsets: range(0, 2), batches: batches, compaction: Compaction())
        copy.outcomes = TransactionOutcomes(stableEnd: Offset(2), aborted: [.zero])
        var note = CopyMessage(group: GroupID(1_024), id: 1, .answer(.copy(copy))).encoded.array
        guard case .answer(.copy(let decoded)) = try CopyMessage(decoding: ByteSlice(note)).body
        else {
            throw DecodeError.truncated
        }
        #expect(decoded.batches.map(\.stamped) == batches.map(\.stamped))
        #expect(decoded.outcomes == copy.outcomes)
        note[note.count - 3] ^= 1
        #expect(throws: DecodeError.self) { try CopyMessage(decoding: ByteSlice(note)) }
    }

    /// The receiver has compacted both offsets, and an earlier repair has set its progress back.
    @Test func anUndecidedTransactionIsNotTakenWhereItsAbortMayBeForgotten() throws {
        let read = try partitionWithAnAbort().read(
            from: .zero,
            bytesMax: .max,
            isolation: .readUncommitted
        )
        var copy = RecordCopy(of: range(0, 1), from: read.batches, compaction: Compaction())
        copy.outcomes = TransactionOutcomes(stableEnd: .zero, aborted: [])
        #expect(copy.verdict(joining: Compaction(), target: compaction(2)) == .notYet)
        #expect(copy.verdict(joining: Compaction(), target: Compaction()) == .usable)
    }

    @Test func onlyARenewedPermissionGivesRecordsUp() throws {
        let stale = try #require(AcceptedLoss("0:4-9:1"))
        let renewed = try #require(AcceptedLoss("0:4-9:2"))
        #expect(!LossFence().allowsGivingUp(range(4, 6), under: stale))
        let fence = LossFence(lost: [range(4, 6), range(9, 11)], permission: stale)
        #expect(!fence.allowsGivingUp(range(4, 6), under: stale))
        #expect(fence.allowsGivingUp(range(4, 6), under: renewed))
        #expect(!fence.allowsGivingUp(range(7, 8), under: renewed))
        #expect(!fence.allowsGivingUp(range(9, 11), under: renewed))
    }

    @Test(arguments: [
        "", "1", "1:5", "1:5-4", "-1:4-5", "1:-4-5", "1:4-9223372036854775807", "a:4-5",
    ])
    func anInvalidLossIsNotAccepted(text: String) {
        #expect(AcceptedLoss(text + ":0") == nil && AcceptedLoss("1:4-5:0")?.offsets == range(4, 6))
    }
}
