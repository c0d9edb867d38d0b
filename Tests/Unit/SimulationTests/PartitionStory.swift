import MartletEnvironment
import MartletModel
import MartletRaftCore
import MartletStorage
import MartletStreams
import Testing

@testable import MartletGroups
@testable import MartletSimulation

/// A partition with a disk of its own; what its journal would bring again is remembered.
struct PartitionStory {
    let group = GroupID(2_000)
    private(set) var disk: SimulatedDisk
    private(set) var thread: SnapshotThread<SimulatedDisk>
    private(set) var replica = PartitionReplica()
    private(set) var receivedBytes = 0
    private let segments: SegmentSettings

    /// Every batch that was ever appended.
    private var all: [StoredBatch] = []
    private var logStart = Offset.zero

    static var small: SegmentSettings {
        var settings = SegmentSettings()
        settings.segmentBytes = 1_500
        settings.restBytesMax = 0
        return settings
    }

    init(seed: UInt64, segments: SegmentSettings = small) throws {
        disk = SimulatedDisk(random: SeededGenerator(seed: seed, subsystem: "test"))
        self.segments = segments
        thread = try Self.thread(on: disk, segments)
    }

    private static func thread(
        on disk: SimulatedDisk,
        _ segments: SegmentSettings
    ) throws -> SnapshotThread<SimulatedDisk> {
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        return SnapshotThread(store, chunkBytes: 400, segments: segments)
    }

    func emptyCopy(seed: UInt64) -> PartitionStory {
        var copy = self
        copy.disk = SimulatedDisk(random: SeededGenerator(seed: seed, subsystem: "test"))
        if let thread = try? Self.thread(on: copy.disk, segments) { copy.thread = thread }
        return copy
    }

    /// Has applied the same log.
    mutating func adopt(_ other: PartitionStory, replica: PartitionReplica? = nil) {
        all = other.all
        logStart = other.logStart
        self.replica = replica ?? PartitionReplica(other.replica.partition)
    }

    mutating func append(_ count: Int) throws {
        for number in 0..<count {
            var builder = BatchBuilder()
            let value = [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: 50)
            builder.add(key: nil, value: ByteSlice(value), timestamp: 1_000)
            let start = replica.partition.highWatermark
            _ = try replica.partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
            let read = try replica.partition.read(
                from: start,
                bytesMax: 0,
                isolation: .readUncommitted
            )
            all.append(read.batches[0])
        }
    }

    mutating func deleteRecords(before offset: Int64) {
        logStart = Offset(offset)
        _ = replica.partition.deleteRecords(before: logStart, at: .zero)
    }

    mutating func compact(before offset: Int64) throws {
        let end = Offset(offset)
        _ = try replica.partition.compact(before: end, tombstonesFor: 0, at: .zero).get()
        replica.isBeingCompacted = true
    }

    mutating func rewriteFirstSegment() {
        replica.repair = SegmentRepair(
            replica.segments.segments[0],
            copies: [],
            allowsMissing: true
        )
    }

    var mark: SnapshotMetadata {
        SnapshotMetadata(
            index: LogIndex(UInt64(replica.partition.highWatermark.number) + 1),
            term: Term(1),
            configuration: GroupConfiguration(voters: [ReplicaID(1)])
        )
    }

    /// Whether it is durable; then memory lets go of what is in segments.
    mutating func save() -> Bool {
        guard
            case .snapshotSaved(_, _, _, let segments, _) =
                thread.run(.save(group, mark, .partition(replica)))
        else { return false }
        replica.segments = segments
        if let end = segments.endOffset { replica.partition.release(before: end) }
        guard case .segmentsSwept = thread.run(.sweep(group, segments)) else { return false }
        return true
    }

    /// The same without a snapshot.
    mutating func flush() -> Bool {
        guard case .recordsFlushed(_, _, let segments) = thread.run(.flush(group, mark, replica))
        else { return false }
        replica.segments = segments
        if let end = segments.endOffset { replica.partition.release(before: end) }
        return true
    }

    mutating func expectFlushed() throws {
        #expect(flush())
        try expectWhole()
    }

    /// A step of the scrubber's, and of a new pass if there are `files`.
    func scrub(files: [ColdJournalFile]? = nil) -> ScrubReport {
        let completion = thread.run(.scrub(byteCount: 1 << 20, files: files))
        guard case .scrubbed(let report) = completion else { return ScrubReport() }
        return report
    }

    mutating func expectSaved() throws {
        #expect(save())
        try expectWhole()
    }

    /// Whether all that was ever appended is there without the journal.
    var isNewest: Bool { replica.partition.highWatermark == all.last?.lastOffset.next ?? .zero }

    func loaded() throws -> LoadedSnapshots {
        let store = try SnapshotStore(on: disk, in: "groups", settings: JournalSettings())
        return try Recovery.snapshots(of: [], in: store, hasPeers: false)
    }

    mutating func restart(losingPower: Bool) throws {
        if losingPower { disk.losePower() } else { disk.restart() }
        let found = try loaded()
        #expect(found.damages.isEmpty)
        replica = PartitionReplica()
        if case .partition(let partition)? = found.loaded.first?.source { replica = partition }
        thread = try Self.thread(on: disk, segments)
        try thread.settle(found, markers: [], hasPeers: false)
    }

    /// What the snapshot lacks comes again from the journal, which has it as it was received.
    mutating func replay() throws {
        for batch in all where batch.lastOffset >= replica.partition.highWatermark {
            _ = try replica.partition.append(batch.received, epoch: LeaderEpoch(1), at: .zero).get()
        }
        _ = try replica.partition.deleteRecords(before: logStart, at: .zero).get()
    }

    /// Every batch from the log start on can be read, from the segments and then from memory.
    func expectWhole(_ other: PartitionReplica? = nil) throws {
        let replica = other ?? replica
        let reader = SegmentReader(
            on: disk,
            in: "groups",
            of: group,
            manifest: replica.segments
        )
        var found: [ByteSlice] = []
        var next = replica.partition.logStartOffset
        while next < replica.partition.memoryStartOffset {
            let range = try #require(
                try reader.range(from: next, bytesMax: 700, before: Offset(.max))
            )
            found += try reader.batches(in: range).map(\.stamped)
            next = range.offsets.upperBound
        }
        let read = try replica.partition.read(
            from: next,
            bytesMax: .max,
            isolation: .readUncommitted
        )
        found += read.batches.map(\.stamped)
        let offsets = replica.partition.logStartOffset..<replica.partition.highWatermark
        let expected = all.filter {
            // None has a key, so a compaction leaves the one before its end.
            offsets.contains($0.lastOffset)
                && $0.lastOffset.next >= replica.segments.compaction.end
        }
        #expect(found == expected.map(\.stamped))
    }

    /// Takes the leader's newest snapshot, piece by piece.
    mutating func receive(
        from leader: PartitionStory,
        flippingBit bit: Int? = nil,
        _ betweenPieces: () throws -> Void = {}
    ) throws -> Bool {
        receivedBytes = 0
        var offset: UInt64 = 0
        while true {
            let read = leader.thread.run(
                .read(group, leader.mark, offset: offset, target: ReplicaID(2))
            )
            guard case .snapshotRead(_, let mark, _, let total, var bytes, _) = read, !bytes.isEmpty
            else {
                Issue.record("\(read)")
                return false
            }
            if let bit, offset == 0 {
                var garbled = bytes.array
                garbled[bit / 8] ^= 1 << (bit % 8)
                bytes = ByteSlice(garbled)
            }
            receivedBytes += bytes.count
            let job = SnapshotJob.receive(
                group,
                mark,
                offset: offset,
                totalBytes: total,
                bytes: bytes
            )
            switch thread.run(job) {
            case .snapshotChunkReceived(_, _, let received, _):
                offset = received
                try betweenPieces()
            case .snapshotReceived(_, _, .partition(let replica)):
                self.replica = replica
                return true
            default: return false
            }
        }
    }

    /// Files that belong to nothing.
    func unknownFiles() throws -> [String] {
        let known = replica.segments.segments.count
        let logs = disk.files.map(\.path).filter { $0.hasSuffix(".log") }
        let others = disk.files.map(\.path).filter {
            !$0.hasSuffix(".log") && !$0.hasSuffix(".index") && !$0.hasSuffix(".snap")
        }
        return logs.count == known ? others : logs
    }
}
