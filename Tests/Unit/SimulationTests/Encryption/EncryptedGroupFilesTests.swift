import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

@testable import MartletSimulation

/// Segments and snapshots on an encrypted disk.
struct EncryptedGroupFilesTests {
    private let group = GroupID(2_000)

    private func open<Storage: Disk>(
        on disk: Storage,
        _ manifest: SegmentManifest = SegmentManifest()
    ) throws(StorageError) -> Segments<Storage> {
        var settings = SegmentSettings()
        settings.segmentBytes = 200_000
        return try Segments(
            on: disk,
            in: "groups",
            of: group,
            settings: settings,
            manifest: manifest
        )
    }

    private func batches(_ count: Int, _ rig: Rig) throws -> [StoredBatch] {
        var partition = Partition()
        for _ in 0..<count {
            var builder = BatchBuilder()
            builder.add(key: nil, value: ByteSlice(rig.payload(rig.length())), timestamp: 1_000)
            _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
        }
        return try partition.read(from: .zero, bytesMax: 1 << 30, isolation: .readUncommitted)
            .batches
    }

    /// A read ends at a frame that fails authentication, but the frames after it are intact.
    @Test func theBatchesAfterACorruptFrameAreSalvaged() throws {
        let rig = Rig(seed: 1)
        let segments = try open(on: rig.disk)
        var partition = Partition()
        for _ in 0..<9 {
            var builder = BatchBuilder()
            builder.add(key: nil, value: ByteSlice(rig.payload(1_000)), timestamp: 1_000)
            _ = try partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
        }
        let read = try partition.read(from: .zero, bytesMax: .max, isolation: .readUncommitted)
        for batch in read.batches { try segments.append([batch]) }
        let state = try segments.sync().segments[0]
        let file = try #require(
            rig.raw.file(at: SegmentFiles(in: "groups", of: group).path(of: state))
        )
        file.rot(at: file.size / 2, bit: 0)
        #expect(try segments.reader.inspect(state).ranges == [Offset(4)..<Offset(5)])
    }

    /// Verifies every segment, and returns all batches.
    private func read<Storage: Disk>(_ segments: Segments<Storage>) throws -> [ByteSlice] {
        for number in segments.manifest.segments.indices { _ = try segments.verify(number) }
        let reader = segments.reader
        var found: [ByteSlice] = []
        var next = Offset.zero
        while let range = try reader.range(from: next, bytesMax: 50_000, before: Offset(.max)) {
            found += try reader.batches(in: range).map(\.stamped)
            next = range.offsets.upperBound
        }
        return found
    }

    @Test(arguments: TestSize.seeds(20))
    func segmentsRecoverTheirManifestAfterPowerFailures(seed: UInt64) throws {
        let rig = Rig(seed: seed)
        let all = try batches(40, rig)
        var manifest = SegmentManifest()
        for _ in 0..<8 {
            let segments = try open(on: rig.disk, manifest)
            var count = Int(manifest.endOffset?.number ?? 0)
            #expect(try read(segments) == all.prefix(count).map(\.stamped))
            rig.raw.changesUntilPowerFails = rig.random.below(15)
            do throws(StorageError) {
                while count < all.count {
                    let run = Array(all[count...].prefix(1 + rig.random.below(3)))
                    try segments.append(run)
                    count += run.count
                    if rig.random.happens(permille: 400) { manifest = try segments.sync() }
                }
            } catch {
                #expect(rig.raw.isOff)
            }
            rig.crash()
        }
        #expect(rig.leaks == [])
    }

    @Test func aCorruptLastFrameOpensAndIsReportedAsDamage() throws {
        let rig = Rig(seed: 1)
        let segments = try open(on: rig.disk)
        try segments.append(try batches(2, rig))
        let manifest = try segments.sync()
        let file = try #require(rig.raw.files.last)
        _ = rig.raw.rot(file.path, in: file.size - 20..<file.size)
        rig.crash()
        let reopened = try open(on: rig.disk, manifest)
        let error = #expect(throws: StorageError.self) { try read(reopened) }
        #expect(error?.description.contains("is damaged") == true)
    }

    @Test func segmentsMoveBetweenEncryptedAndUnencryptedNodes() throws {
        let (plain, encrypted, last) = (Rig(seed: 1), Rig(seed: 2), Rig(seed: 3))
        let all = try batches(40, plain)
        let source = try open(on: plain.raw)
        try source.append(all)
        // The encrypted replica has a prefix, and beyond it a write that no manifest names.
        let behind = try open(on: encrypted.disk)
        try behind.append(Array(all.prefix(5)))
        let held = try behind.sync()
        try behind.append([all[5]])
        let copy = try transfer(source, to: encrypted.disk, held: held)
        #expect(try read(copy) == all.map(\.stamped))
        #expect(encrypted.leaks == [] && plain.leaks != [])
        #expect(try read(try transfer(copy, to: last.raw)) == all.map(\.stamped))
    }

    private func transfer<Source: Disk, Target: Disk>(
        _ source: Segments<Source>,
        to disk: Target,
        held: SegmentManifest = SegmentManifest()
    ) throws -> Segments<Target> {
        let wanted = try source.sync()
        let intake = try SegmentIntake(
            on: disk,
            in: "groups",
            of: group,
            wanted: wanted,
            held: held
        )
        while let (segment, position) = intake.missing {
            try intake.append(try source.reader.file(of: segment, at: position, count: 30_000))
        }
        return try open(on: disk, try intake.finished())
    }

    private func store(_ rig: Rig) throws -> SnapshotStore<EncryptedDisk<SimulatedDisk>> {
        try SnapshotStore(on: rig.disk, in: "groups", settings: JournalSettings())
    }

    @discardableResult
    private func save(
        _ chunk: [UInt8],
        at index: Int,
        in store: SnapshotStore<EncryptedDisk<SimulatedDisk>>
    ) throws(StorageError) -> SnapshotDescriptor {
        let index = LogIndex(UInt64(index))
        let writer = store.begin(group: group, index: index, term: Term(1), metadata: .empty)
        try writer.append(ByteSlice(chunk))
        return try writer.finish()
    }

    @Test(arguments: TestSize.seeds(20))
    func theLastFinishedSnapshotSurvivesPowerFailures(seed: UInt64) throws {
        let rig = Rig(seed: seed)
        var chunks = [rig.payload(10)]
        var finished = try save(chunks[0], at: 0, in: try store(rig)).index
        for _ in 0..<6 {
            let store = try store(rig)
            let found = try #require(try store.snapshots(of: group).first).get()
            #expect(found.index >= finished)
            var content: [UInt8] = []
            try store.contents(of: found) { content += $0.array }
            #expect(content == chunks[Int(found.index.number)])
            rig.raw.changesUntilPowerFails = rig.random.below(30)
            do throws(StorageError) {
                while true {
                    let chunk = rig.payload(rig.length())
                    chunks.append(chunk)
                    finished = try save(chunk, at: chunks.count - 1, in: store).index
                }
            } catch {
                #expect(rig.raw.isOff)
            }
            rig.crash()
        }
        #expect(rig.leaks == [])
    }

    @Test func aCorruptSnapshotIsScrubbedAndNotSentToPeers() throws {
        let rig = Rig(seed: 1)
        let store = try store(rig)
        try save(rig.payload(100), at: 1, in: store)
        let newest = try save(rig.payload(100), at: 2, in: store)
        let size = rig.stored(newest.path).count
        _ = rig.raw.rot(newest.path, in: size - 50..<size)
        let scrubber = Scrubber(store)
        scrubber.begin([])
        #expect(scrubber.advance(byteCount: 1 << 20).finding != nil)
        #expect(throws: StorageError.self) { try store.latest(of: group) }
        #expect(throws: StorageError.self) { try store.read(newest, at: 0, count: 1_000) }
    }
}
