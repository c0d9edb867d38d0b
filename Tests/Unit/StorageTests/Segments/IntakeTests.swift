import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStreams
import Testing

@testable import MartletStorage

/// Segments that come from a peer.
struct IntakeTests {
    private let disk = MemoryDisk()
    private var source = BatchSource()

    /// Takes what is missing, and says how many bytes that was.
    @discardableResult
    private func take(
        _ peer: Segments<MemoryDisk>,
        onto disk: MemoryDisk,
        held: SegmentManifest = SegmentManifest(),
        stopAfter bytesMax: Int = .max
    ) throws -> (manifest: SegmentManifest, byteCount: Int)? {
        let wanted = try peer.sync()
        let intake = try SegmentIntake(
            on: disk,
            in: "groups",
            of: GroupID(2_000),
            wanted: wanted,
            held: held
        )
        var byteCount = 0
        while let missing = intake.missing {
            guard byteCount < bytesMax else {
                intake.abandon()
                return nil
            }
            let bytes = try peer.reader.file(of: missing.segment, at: missing.position, count: 700)
            try intake.append(bytes)
            byteCount += bytes.count
        }
        return (try intake.finished(), byteCount)
    }

    private func expectSame(_ manifest: SegmentManifest, on disk: MemoryDisk) throws {
        let segments = try opened(on: disk, manifest: manifest)
        #expect(try segments.all(from: 0).map(\.stamped) == source.batches.map(\.stamped))
        for number in manifest.segments.indices { _ = try segments.verify(number) }
        #expect(disk.openCount == 0)
    }

    private mutating func write(_ count: Int, to segments: Segments<MemoryDisk>...) throws {
        for _ in 0..<count {
            let batch = try source.next()
            for segments in segments { try segments.append([batch]) }
        }
    }

    @Test mutating func aDiskWithNothingTakesAll() throws {
        let peer = try opened(on: disk)
        try write(80, to: peer)
        let own = MemoryDisk()
        let (manifest, byteCount) = try #require(try take(peer, onto: own))
        #expect(byteCount == manifest.byteCount)
        #expect(own.openCount == 0)
        own.crash()
        try expectSame(manifest, on: own)
        // And it goes on like any other.
        let segments = try opened(on: own, manifest: manifest)
        try write(30, to: segments)
        try segments.rest()
        try expectSame(segments.manifest, on: own)
    }

    @Test mutating func onlyWhatIsMissingIsTaken() throws {
        let (peer, own) = (try opened(on: disk), MemoryDisk())
        let segments = try opened(on: own)
        try write(50, to: peer, segments)
        try segments.rest()
        let held = segments.manifest
        try write(60, to: peer)
        let (manifest, byteCount) = try #require(try take(peer, onto: own, held: held))
        #expect(byteCount == manifest.byteCount - held.byteCount)
        // What goes on keeps its name, and what is new has one that none had.
        #expect(manifest.segments.map(\.edition) == [0, 0, 0, 1, 2])
        var contents = manifest
        for number in contents.segments.indices { contents.segments[number].edition = 0 }
        #expect(contents == peer.manifest)
        try expectSame(manifest, on: own)
        let (_, again) = try #require(try take(peer, onto: own, held: manifest))
        #expect(again == 0)
    }

    @Test(arguments: Array(stride(from: 0, to: 12_000, by: 700)))
    func whatWasBrokenOffChangesNothing(bytesMax: Int) throws {
        var test = IntakeTests()
        let (peer, own) = (try opened(on: test.disk), MemoryDisk())
        let segments = try opened(on: own)
        try test.write(50, to: peer, segments)
        try segments.rest()
        let (held, known) = (segments.manifest, test.source.batches.map(\.stamped))
        try test.write(100, to: peer)
        #expect(try take(peer, onto: own, held: held, stopAfter: bytesMax) == nil)
        if bytesMax % 1_400 == 0 { own.crash { _ in bytesMax % 2_800 == 0 } }
        let again = try opened(on: own, manifest: held)
        #expect(try again.all(from: 0).map(\.stamped) == known)
        let (manifest, _) = try #require(try take(peer, onto: own, held: held))
        try test.expectSame(manifest, on: own)
    }

    /// In the head's name, format, group, offset and checksum; in a stamp, and in a record.
    @Test(arguments: [0, 8, 16, 24, 32, 71, 150])
    func aBitThatChangedOnTheWayIsFound(at position: Int) throws {
        var test = IntakeTests()
        let peer = try opened(on: test.disk)
        try test.write(5, to: peer)
        let intake = try SegmentIntake(
            on: MemoryDisk(),
            in: "groups",
            of: GroupID(2_000),
            wanted: try peer.sync(),
            held: SegmentManifest()
        )
        var bytes = try peer.reader.file(of: 0, at: 0, count: 1 << 20).array
        bytes[position] ^= 4
        #expect(throws: StorageError.self) { try intake.append(ByteSlice(bytes)) }
    }

    /// Another history under the same offsets, as after damage: its prefix does not fit.
    @Test mutating func whatDoesNotFitTogetherIsRefusedAndTakenWhole() throws {
        let (peer, own) = (try opened(on: disk), MemoryDisk())
        let segments = try opened(on: own)
        var other = BatchSource()
        for _ in 0..<5 { try segments.append([try other.next(size: 90, epoch: 2)]) }
        try segments.rest()
        try write(60, to: peer)
        #expect(throws: StorageError.self) {
            try take(peer, onto: own, held: segments.manifest)
        }
        let (manifest, _) = try #require(try take(peer, onto: own))
        // What the last snapshot speaks of is still there.
        #expect(try segments.all(from: 0).map(\.stamped) == other.batches.map(\.stamped))
        try expectSame(manifest, on: own)
    }
}
