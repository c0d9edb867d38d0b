import MartletCheckers
import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

struct RemoteLogTests {
    @Test func localRecordsGoOnlyAfterTheirUploadIsCommitted() throws {
        var partition = try Partition(records: 10)
        let early = partition.accepts(.trimLocal(before: Offset(4)))
        partition.upload(to: 4)
        let tooFar = partition.accepts(.trimLocal(before: Offset(5)))
        #expect(!early && !tooFar && partition.localStartOffset == .zero)
        partition.accepts(.trimLocal(before: Offset(4)))
        let restored = try partition.reloaded()
        #expect(restored.remote == partition.remote && restored.logStartOffset == .zero)
        #expect(restored.localStartOffset == Offset(4) && restored.memoryStartOffset == Offset(4))
    }

    @Test func anUploadMustContinueTheLogInItsGeneration() throws {
        var partition = try Partition(records: 10)
        partition.upload(to: 4)
        let invalid: [(RemoteSegment, Int64)] = [
            (segment(4..<6, generation: 0), 4), (segment(5..<6, generation: 1), 5),
            (segment(3..<6, generation: 1), 4), (segment(4..<11, generation: 1), 4),
        ]
        for (upload, from) in invalid {
            partition.accepts(.append(upload, from: Offset(from), tombstonesEnd: .zero))
        }
        #expect(partition.remote.endOffset == Offset(4))
    }

    @Test func replicasKeepTombstonesWhileTheStoreHasRecords() throws {
        var partition = try Partition(records: 10)
        _ = partition.compact(before: Offset(3), tombstonesFor: 0, at: .zero)
        // This was read before the replicas removed their tombstones.
        partition.accepts(.append(segment(0..<4, generation: 0), from: .zero, tombstonesEnd: .zero))
        #expect(partition.remote.segments.isEmpty)
        partition.upload(to: 4)
        _ = partition.compact(before: Offset(9), tombstonesFor: 0, at: GroupTime(1_000))
        #expect(partition.compaction == Compaction(end: Offset(9), tombstonesEnd: Offset(3)))
    }

    @Test func remoteTombstonesOutliveTheirFirstCompaction() throws {
        var partition = try Partition(records: 10)
        partition.upload(to: 4)
        let first = partition.remoteCompaction(before: Offset(4), tombstonesFor: 0)
        let command = RemoteLogCommand.replace(
            [segment(3..<4, generation: 1)],
            from: .zero,
            compaction: first
        )
        let whileLocal = partition.accepts(command)
        #expect(!whileLocal && first.tombstonesEnd == .zero)
        partition.accepts(.trimLocal(before: Offset(4)))
        partition.accepts(command, at: 100)
        partition.accepts(.fence(generation: 0), at: 150)
        let ends = [50, 51].map {
            partition.remoteCompaction(before: Offset(8), tombstonesFor: $0).tombstonesEnd
        }
        #expect(ends == [Offset(4), .zero])
        #expect(try partition.reloaded().remote == partition.remote)
    }

    @Test func discardingMovesTheLogStartToTheLocalStart() throws {
        var partition = try Partition(records: 10)
        for end: Int64 in [4, 8] { partition.upload(to: end) }
        partition.accepts(.trimLocal(before: Offset(4)))
        partition.accepts(.discard(generation: partition.remote.generation))
        #expect(partition.logStartOffset == Offset(4) && partition.remote.segments.isEmpty)
    }

    /// Commands are planned on one state and applied to a later one, as after a change of leader.
    @Test(arguments: UInt64(1)...40)
    func garbageIsNeverReferencedAndNoRecordIsLost(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var partition = try Partition(records: 200)
        var delayed: [RemoteLogCommand] = []
        var (uploads, deleted) = (Set<RemoteSegment.ID>(), Set<RemoteSegment.ID>())
        for nonce in UInt64(0)..<300 {
            let (remote, start) = (partition.remote, partition.uploadStartOffset)
            let chosen = remote.segments.randomElement(using: &random)
            uploads.insert(RemoteSegment.ID(generation: remote.generation, nonce: nonce))
            switch Int.random(in: 0..<12, using: &random) {
            case 0...3:
                let offsets = start.number..<start.number + .random(in: 1...4, using: &random)
                let new = segment(offsets, generation: remote.generation, nonce: nonce)
                delayed.append(.append(new, from: start, tombstonesEnd: .zero))
            case 4:
                guard let chosen, let first = remote.segments.first else { break }
                let offsets = first.baseOffset.number..<chosen.endOffset.number
                let new = segment(offsets, generation: remote.generation, nonce: nonce)
                delayed.append(.replace([new], from: .zero, compaction: nil))
            case 5: delayed.append(.trimLocal(before: chosen?.endOffset ?? start + 1))
            case 6: delayed.append(.fence(generation: remote.generation))
            case 7: _ = partition.deleteRecords(before: partition.logStartOffset + 1, at: .zero)
            case 8: partition = try partition.reloaded()
            default: deleted.formUnion(remote.garbage(among: uploads))
            }
            delayed.shuffle(using: &random)
            if Bool.random(using: &random), let command = delayed.popLast() {
                partition.accepts(command)
            }
            var covered = partition.logStartOffset
            for segment in partition.remote.segments {
                #expect(!deleted.contains(segment.id) && segment.baseOffset <= covered)
                covered = segment.endOffset
            }
            #expect(partition.localStartOffset <= covered)
        }
        #expect(!deleted.isEmpty)
    }

    @Test func keysThatAreLearnedAgainDoNotStopACompaction() throws {
        var partition = Partition()
        for key in ["a", "b", "c", "d"] as [ByteSlice] { try partition.add(key: key, value: "1") }
        let built = BuiltSegment(partition.batches)
        let target = Compaction(end: Offset(4), tombstonesEnd: .zero)
        let compactor = RemoteCompactor(target, after: Offset(1), keysMax: 1)
        let index = try built.index()
        _ = try built.blocks().allSatisfy { compactor.learn($0, index) }
        #expect(compactor.compaction.end == Offset(2))
    }

    @Test func compactionDropsATombstoneOnlyWithTheOlderValues() throws {
        var partition = Partition()
        let records: [(ByteSlice, ByteSlice?)] = [
            ("a", "1"), ("b", "1"), ("a", nil), ("b", "2"), ("c", "1"),
        ]
        for (key, value) in records { try partition.add(key: key, value: value) }
        func compact(
            _ batches: [StoredBatch],
            after: Int64,
            tombstonesEnd: Int64
        ) throws -> [StoredBatch] {
            let built = BuiltSegment(batches)
            let (index, blocks) = (try built.index(), try built.blocks())
            let target = Compaction(end: Offset(5), tombstonesEnd: Offset(tombstonesEnd))
            let compactor = RemoteCompactor(target, after: Offset(after), keysMax: 100)
            for block in blocks { _ = compactor.learn(block, index) }
            return try blocks.flatMap { try compactor.filter($0, index, end: Offset(5)).get() }
        }
        let once = try compact(partition.batches, after: 0, tombstonesEnd: 0)
        #expect(once.map(\.baseOffset.number) == [2, 3, 4])
        #expect(try compact(once, after: 5, tombstonesEnd: 5).map(\.baseOffset.number) == [3, 4])
    }
}
