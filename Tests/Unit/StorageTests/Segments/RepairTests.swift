import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Finding the damaged batches of a segment, and replacing only those.
struct RepairTests {
    private let disk = MemoryDisk()
    private let peerDisk = MemoryDisk()
    private let files = SegmentFiles(in: "groups", of: GroupID(2_000))
    private var source = BatchSource()
    private let own: Segments<MemoryDisk>

    /// Has the same batches in segments of another size.
    private let peer: Segments<MemoryDisk>

    /// Offsets 0 to 11, in three segments.
    init() throws {
        own = try opened(on: disk, .small(800))
        peer = try opened(on: peerDisk, .small(1_200))
        for _ in 0..<12 {
            let batch = try source.next()
            for segments in [own, peer] { try segments.append([batch]) }
        }
        for segments in [own, peer] { try segments.rest() }
        try #require(own.manifest.segments.map(\.baseOffset.number) == [0, 4, 8])
    }

    private var batchBytes: Int { source.batches[0].byteCount }

    private func range(_ numbers: Range<Int64>) -> Range<Offset> {
        Offset(numbers.lowerBound)..<Offset(numbers.upperBound)
    }

    private func corrupt(
        _ offset: Int,
        in segments: Segments<MemoryDisk>,
        on disk: MemoryDisk
    ) throws {
        let state = try #require(segments.manifest.segment(holding: Offset(Int64(offset))))
        let place = 64 + (offset - Int(state.baseOffset.number)) * batchBytes + 100
        disk.change(files.path(of: state)) { $0[place] ^= 1 }
    }

    private func copy(_ offsets: Range<Offset>) throws -> RecordCopy {
        guard case .copy(let copy) = try peer.reader.copy(of: offsets, bytesMax: .max) else {
            throw StorageError.full(path: "the peer has no copy")
        }
        return copy
    }

    private func repair(
        _ number: Int,
        from ranges: [Range<Offset>],
        allowsMissing: Bool = true
    ) throws {
        let state = own.manifest.segments[number]
        try own.repair(
            SegmentRepair(state, copies: try ranges.map(copy), allowsMissing: allowsMissing)
        )
        try own.sweep(behind: try own.sync())
    }

    private func expectWhole(_ segments: Segments<MemoryDisk>) throws {
        #expect(try segments.all(from: 0).map(\.stamped) == source.batches.map(\.stamped))
        for number in segments.manifest.segments.indices { _ = try segments.verify(number) }
    }

    /// Only the block's checksum covers an epoch, and it cannot say whose is wrong.
    @Test(arguments: [1, 2]) func eachByteCostsOnlyItsOwnBatch(number: Int) throws {
        let state = own.manifest.segments[number]
        for place in 64..<state.byteCount {
            disk.change(files.path(of: state)) { $0[place] ^= 0x10 }
            let (batch, field) = (place - 64).quotientAndRemainder(dividingBy: batchBytes)
            let offset = state.baseOffset + Int64(batch)
            let expected =
                (12..<16).contains(field)
                ? state.baseOffset..<state.endOffset : offset..<offset.next
            #expect(try own.reader.inspect(state).ranges == [expected], "byte \(place)")
            disk.change(files.path(of: state)) { $0[place] ^= 0x10 }
        }
        #expect(try own.reader.inspect(state).isIntact)
    }

    @Test(arguments: ["batch", "header", "truncated", "deleted", "batch and index"], [1, 2])
    func everyKindOfDamageIsRepaired(kind: String, number: Int) throws {
        let state = own.manifest.segments[number]
        let path = files.path(of: state)
        switch kind {
        case "header": disk.change(path) { $0[20] ^= 1 }
        case "truncated": disk.change(path) { $0.removeLast(200) }
        case "deleted": try disk.delete(path)
        default: try corrupt(number * 4 + 1, in: own, on: disk)
        }
        if kind == "batch and index" { try? disk.delete(path.dropLast(3) + "index") }
        let damage = try own.reader.inspect(state)
        #expect(!damage.isIntact)
        let others = own.manifest.segments.filter { $0 != state }
        try repair(number, from: damage.ranges, allowsMissing: false)
        try expectWhole(own)
        #expect(others.allSatisfy(own.manifest.segments.contains) && disk.files[path] == nil)
    }

    @Test func aRepairNeedsRoomForOneSegment() throws {
        try corrupt(5, in: own, on: disk)
        let (before, names) = (own.manifest, disk.files.keys.sorted())
        let used = disk.files.values.reduce(0) { $0 + $1.bytes.count }
        disk.capacity = used + 300
        #expect(throws: StorageError.self) { try repair(1, from: [range(5..<6)]) }
        #expect(own.manifest == before && disk.files.keys.sorted() == names)
        disk.capacity = used + before.segments[1].byteCount + 100
        try repair(1, from: [range(5..<6)])
        try expectWhole(own)
    }

    @Test func theBatchesAroundTheDamageStayReadable() throws {
        try corrupt(5, in: own, on: disk)
        func offsets(from start: Int64) throws -> Range<Offset>? {
            let answer = try own.reader.copy(of: range(start..<12), bytesMax: .max)
            guard case .copy(let copy) = answer else { return nil }
            #expect(
                copy.batches.map(\.baseOffset.number)
                    == Array(start..<copy.offsets.upperBound.number)
            )
            return copy.offsets
        }
        #expect(try offsets(from: 2) == range(2..<5) && offsets(from: 6) == range(6..<12))
        #expect(try own.reader.copy(of: range(5..<12), bytesMax: 1) == .absent(until: Offset(6)))
    }

    @Test mutating func batchesAppendedToACorruptBlockAreReadable() throws {
        let disk = MemoryDisk()
        let segments = try opened(on: disk, .small(1 << 20))
        try segments.append(source.batches)
        try segments.rest()
        try corrupt(11, in: segments, on: disk)
        try segments.append([try source.next(), try source.next()])
        let state = try segments.sync().segments[0]
        #expect(try segments.reader.inspect(state).ranges == [range(11..<12)])
    }

    @Test mutating func nothingIsAppendedToATruncatedSegment() throws {
        let segments = try opened(on: peerDisk, .small(1 << 20), manifest: peer.manifest)
        let last = try #require(segments.manifest.segments.last)
        peerDisk.change(files.path(of: last)) { $0.removeLast(10) }
        try segments.append([try source.next()])
        #expect(try segments.all(from: 12).count == 1 && segments.findFlawed() == [last])
    }

    /// The third batch is damaged too, and no peer has it yet.
    private func repairInPart() throws {
        for offset in [5, 6] { try corrupt(offset, in: own, on: disk) }
        #expect(throws: StorageError.self) {
            try repair(1, from: [range(5..<6)], allowsMissing: false)
        }
        try repair(1, from: [range(5..<6)])
    }

    @Test func whatNoCopyCoversStaysMissingUntilOneDoes() throws {
        try repairInPart()
        let missing = own.manifest.segments.filter(\.isMissing)
        #expect(missing.map { $0.baseOffset..<$0.endOffset } == [range(6..<7)])
        #expect(try SegmentManifest(decoding: own.manifest.encoded) == own.manifest)
        #expect(throws: StorageError.self) { try own.all(from: 6) }
        #expect(try own.all(from: 7).count == 5 && own.findFlawed() == [])
        try repair(2, from: [range(6..<7)])
        try expectWhole(own)
    }

    /// The stored form of a missing segment: offsets 6 to 7, edition 1, no bytes.
    @Test func aStoredManifestWithAMissingSegmentOpens() throws {
        let hex =
            "00" + "01000000" + "0600000000000000" + "01000000" + "0700000000000000"
            + "0000000000000000" + "e803000000000000" + "e803000000000000" + "00000000"
        let digits = Array(hex.utf8)
        let bytes = stride(from: 0, to: digits.count, by: 2).compactMap {
            UInt8(String(decoding: digits[$0..<$0 + 2], as: UTF8.self), radix: 16)
        }
        try repairInPart()
        #expect(
            try SegmentManifest(decoding: ByteSlice(bytes)).segments == [own.manifest.segments[2]]
        )
    }

    @Test(arguments: [SegmentIntake<MemoryDisk>.Origin.snapshot, .discovery])
    func aFollowerKeepsWhatItsLeaderIsMissing(origin: SegmentIntake<MemoryDisk>.Origin) throws {
        try repairInPart()
        let held = origin == .snapshot ? peer.manifest : try peer.reader.discover()
        #expect(held == peer.manifest)
        let intake = try SegmentIntake(
            on: peerDisk,
            in: "groups",
            of: GroupID(2_000),
            wanted: own.manifest,
            held: held,
            origin: origin
        )
        while let (segment, position) = intake.missing {
            try intake.append(try own.reader.file(of: segment, at: position, count: 300))
        }
        try expectWhole(try opened(on: peerDisk, manifest: try intake.finished()))
    }

    @Test func aCorruptBlockIsNotSentToAFollower() throws {
        try corrupt(7, in: own, on: disk)
        #expect(throws: StorageError.self) { try own.reader.file(of: 1, at: 0, count: 100) }
    }
}
