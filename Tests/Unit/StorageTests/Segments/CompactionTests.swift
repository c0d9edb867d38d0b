import MartletCheckers
import MartletCompression
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Segments written anew, whenever the power goes.
struct CompactionTests {
    private let disk = MemoryDisk()

    /// Rounds of ten keys, a batch each, by every codec in turn, and one last record.
    private func partition(rounds: Int) throws -> Partition {
        var partition = Partition()
        for round in 0..<rounds {
            let codec = CompressionCodec.allCases[round % 5]
            var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
            for key in 0..<10 {
                builder.add(
                    key: ByteSlice("key \(key)"),
                    value: ByteSlice("value \(round)"),
                    timestamp: Int64(round)
                )
            }
            let payload = try #require(codec.compressed(builder.records))
            try append(builder.batch(holding: payload), to: &partition)
        }
        return partition
    }

    private func append(_ batch: ByteSlice, to partition: inout Partition) throws {
        _ = try partition.append(batch, epoch: LeaderEpoch(2), at: .zero).get()
    }

    private func record(_ key: ByteSlice, _ value: ByteSlice = "value") -> ByteSlice {
        var builder = BatchBuilder()
        builder.add(key: key, value: value, timestamp: 1_000)
        return builder.batch
    }

    private func compact(_ partition: inout Partition, before end: Int64) throws {
        _ = try partition.compact(before: Offset(end), tombstonesFor: 0, at: .zero).get()
    }

    /// Offset and value of each record.
    private func records(of segments: Segments<MemoryDisk>) throws -> [String] {
        var found: [String] = []
        for batch in try segments.all(from: 0) {
            #expect(batch.hasSoundChecksum)
            let whole = try RecordBatch(batch.stamped)
            var records = whole.records(in: try whole.decompressedPayload())
            while let record = try records.next() {
                found.append("\(record.offset) \(record.value?.text ?? "")")
            }
        }
        return found
    }

    @Test func aSmallKeyLimitTakesMorePasses() throws {
        var partition = try partition(rounds: 5)
        var settings = SegmentSettings.small()
        settings.compactedKeysMax = 5
        let segments = try opened(on: disk, settings)
        _ = try segments.flush(partition)
        try compact(&partition, before: 50)
        let passes = try (1...20).first { _ in
            try segments.compact(partition).compaction == partition.compaction
        }
        #expect(try #require(passes) > 1)
        #expect(try records(of: segments) == (40..<50).map { "\($0) value 4" })
    }

    @Test func onlyTheLastValuesStayAndTheFilesShrink() throws {
        var partition = try partition(rounds: 200)
        let segments = try opened(on: disk)
        let before = try segments.flush(partition)
        #expect(before.segments.count > 3)
        try compact(&partition, before: 1_990)
        let manifest = try segments.compact(partition)
        #expect(manifest.compaction == Compaction(end: Offset(1_990), tombstonesEnd: Offset(1_990)))
        let expected = (1_980..<2_000).map { "\($0) value \($0 / 10)" }
        #expect(try records(of: segments) == expected)
        #expect(manifest.endOffset == before.endOffset)
        #expect(manifest.byteCount < before.byteCount / 10)
        #expect(try SegmentManifest(decoding: manifest.encoded) == manifest)
        // Nothing more is to be done, and the partition goes on behind it.
        #expect(try segments.compact(partition) == manifest)
        try segments.sweep(behind: manifest)
        #expect(disk.files.keys.count { $0.hasSuffix(".log") } == manifest.segments.count)
        #expect(disk.openCount <= 1)
    }

    /// Each piece is followed by a snapshot, and records come meanwhile.
    @Test(arguments: 0..<12)
    func itIsDonePieceByPiece(crashAfter: Int) throws {
        var partition = try partition(rounds: 100)
        var segments = try opened(on: disk)
        try compact(&partition, before: 1_000)
        var manifest = try segments.flush(partition)
        var pieces = 0
        while manifest.compaction != partition.compaction {
            pieces += 1
            try append(record("key 0", "later"), to: &partition)
            _ = try segments.flush(partition)
            manifest = try segments.compact(partition, byteCount: 2_000)
            try segments.sweep(behind: manifest)
            guard pieces == crashAfter else { continue }
            disk.crash()
            segments = try opened(on: disk, manifest: manifest)
            #expect(
                disk.files.keys.count { $0.hasSuffix(".log") } == manifest.segments.count
            )
        }
        #expect(pieces > 8)
        let later = (0..<pieces).map { "\(1_000 + $0) later" }
        #expect(try records(of: segments) == (990..<1_000).map { "\($0) value 99" } + later)
        #expect(disk.files.keys.count { $0.hasSuffix(".log") } == manifest.segments.count)
        // What came meanwhile counts as new the next time.
        let clean = manifest.segments.filter { $0.endOffset <= partition.compaction.end }
        #expect(clean.last?.endOffset == Offset(1_000))
    }

    @Test func whoHasLetGoOfEverythingHasNothingToCompact() throws {
        var partition = try partition(rounds: 10)
        let segments = try opened(on: disk)
        _ = try segments.flush(partition)
        try compact(&partition, before: 100)
        _ = try partition.deleteRecords(before: Offset(100), at: .zero).get()
        _ = try segments.flush(partition)
        let manifest = try segments.compact(partition)
        #expect(manifest.isEmpty)
        #expect(manifest.compaction == partition.compaction)
    }

    /// Its last segment begins where one of the peer's does, and is no part of it.
    @Test func aFollowerTakesCompactedSegments() throws {
        var partition = Partition()
        try append(record("first"), to: &partition)
        for _ in 0..<30 { try append(record("often"), to: &partition) }
        let (own, others) = (MemoryDisk(), disk)
        let follower = try opened(on: own, .small(1 << 20))
        let held = try follower.flush(partition)
        try follower.rest()
        for number in 0..<200 { try append(record(ByteSlice("\(number)")), to: &partition) }
        let peer = try opened(on: others, .small(1 << 20))
        _ = try peer.flush(partition)
        try compact(&partition, before: 200)
        let wanted = try peer.compact(partition)
        #expect(held.isLastActive && held.byteCount < wanted.byteCount)
        let intake = try SegmentIntake(
            on: own,
            in: "groups",
            of: GroupID(2_000),
            wanted: wanted,
            held: held
        )
        while let missing = intake.missing {
            let bytes = try peer.reader.file(of: missing.segment, at: missing.position, count: 900)
            try intake.append(bytes)
        }
        let taken = try opened(on: own, manifest: try intake.finished())
        #expect(try records(of: taken) == records(of: peer))
        #expect(taken.manifest.compaction == partition.compaction)
    }

    @Test func damageIsFoundAndNothingIsLost() throws {
        var partition = try partition(rounds: 100)
        let segments = try opened(on: disk)
        let before = try segments.flush(partition)
        try compact(&partition, before: 500)
        let names = disk.files.keys.sorted()
        let log = try #require(names.first { $0.hasSuffix(".log") })
        disk.change(log) { $0[1_000] ^= 1 }
        #expect(throws: StorageError.self) { try segments.compact(partition) }
        #expect(
            disk.files.keys.filter { !$0.hasSuffix(".index") }.sorted()
                == names.filter { !$0.hasSuffix(".index") }
        )
        #expect(segments.manifest.segments == before.segments)
        disk.change(log) { $0[1_000] ^= 1 }
        #expect(try segments.compact(partition).compaction == partition.compaction)
    }

    @Test func aCrashLeavesTheOldOnesOrTheNew() throws {
        var partition = try partition(rounds: 100)
        var segments = try opened(on: disk)
        let before = try segments.flush(partition)
        let all = try records(of: segments)
        try compact(&partition, before: 500)
        let after = try segments.compact(partition)
        let compacted = try records(of: segments)
        #expect(compacted.count == 510)
        // The snapshot that names the new ones was not durable.
        disk.crash()
        segments = try opened(on: disk, manifest: before)
        #expect(try records(of: segments) == all)
        #expect(try segments.compact(partition) == after)
        disk.crash()
        segments = try opened(on: disk, manifest: after)
        #expect(try records(of: segments) == compacted)
        #expect(disk.files.keys.count { $0.hasSuffix(".log") } == after.segments.count)
    }

    @Test func aFullDiskIsTriedAgain() throws {
        var partition = try partition(rounds: 100)
        let segments = try opened(on: disk)
        let before = try segments.flush(partition)
        try compact(&partition, before: 500)
        disk.capacity = before.byteCount
        #expect(throws: StorageError.full(path: "disk")) { try segments.compact(partition) }
        #expect(disk.openCount <= 1)
        // What was begun does not keep the space.
        #expect(disk.files.keys.count { $0.hasSuffix(".log") } == before.segments.count)
        #expect(try records(of: segments).count == 1_000)
        disk.capacity = .max
        let manifest = try segments.compact(partition)
        #expect(try records(of: segments).count == 510)
        try segments.sweep(behind: manifest)
        #expect(try records(of: segments).count == 510)
    }
}
