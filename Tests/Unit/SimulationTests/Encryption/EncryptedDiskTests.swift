import MartletEnvironment
import MartletModel
import Testing

@testable import MartletSimulation
@testable import MartletStorage

struct EncryptedDiskTests {
    private func content(_ rig: Rig, _ path: String = "f") throws -> [UInt8] {
        let file = try rig.disk.open(path, .read)
        defer { rig.disk.close(file) }
        return try rig.disk.read(file, at: 0, count: try rig.disk.size(of: file))
    }

    /// Creates a durable file from writes of these lengths.
    private func make(_ rig: Rig, _ path: String = "f", _ lengths: [Int]) throws -> [UInt8] {
        let file = try rig.disk.open(path, .create)
        defer { rig.disk.close(file) }
        var model: [UInt8] = []
        for length in lengths {
            let bytes = rig.payload(length)
            try rig.disk.write(file, at: model.count, [ByteSlice(bytes)])
            model += bytes
        }
        try rig.disk.sync([file], [""])
        return model
    }

    @Test(arguments: TestSize.seeds(20))
    func syncedDataSurvivesTornWritesAndNoNonceRepeats(seed: UInt64) throws {
        let rig = Rig(seed: seed)
        var synced = try make(rig, "f", [64])
        var records: [[UInt8]: [UInt8]] = [:]
        var backup = (image: rig.raw.image(), content: synced)
        for round in 0..<8 {
            // As segments do after a crash, cut the file to its synced length.
            var model = synced
            let file = try rig.disk.open("f", .readWrite)
            #expect(try rig.disk.size(of: file) >= synced.count)
            try rig.disk.truncate(file, to: synced.count)
            #expect(try content(rig) == synced)
            for _ in 0...rig.random.below(6) {
                let bytes = ByteSlice(rig.payload(rig.length()))
                let cut = rig.random.below(bytes.count)
                try rig.disk.write(
                    file,
                    at: model.count,
                    [bytes[0..<cut], bytes[cut..<bytes.count]]
                )
                model += bytes.array
                let start = rig.random.below(model.count)
                let count = rig.length()
                let read = try rig.disk.read(file, at: start, count: count)
                #expect(read == Array(model[start...].prefix(count)))
                guard rig.random.happens(permille: 400) else { continue }
                try rig.disk.sync(file)
                synced = model
            }
            noteRecords(in: rig.stored("f"), &records)
            rig.crash()
            let survived = try content(rig)
            #expect(
                survived.count >= synced.count && survived == Array(model.prefix(survived.count))
            )
            if round == 2 { backup = (rig.raw.image(), synced) }
            guard round == 5 else { continue }
            rig.raw.replace(with: backup.image)
            synced = backup.content
        }
        #expect(rig.leaks == [])
    }

    /// Expects that a salt and nonce were never stored with another tag.
    private func noteRecords(in stored: [UInt8], _ tags: inout [[UInt8]: [UInt8]]) {
        for start in stride(from: 0, to: stored.count, by: Page.byteCount) {
            let bytes = Array(stored[start...].prefix(Page.byteCount))
            let page = Page(at: start, bytes: bytes)
            for record in page.frames.map(page.record).map(\.array) {
                let tag = Array(record.suffix(16))
                #expect(
                    tags.updateValue(tag, forKey: Array(record.dropFirst(4).prefix(24))) ?? tag
                        == tag
                )
            }
        }
    }

    @Test(arguments: -2...Page.frameOverheadBytes + 2)
    func writesMayEndAnywhereNearAPageBoundary(room: Int) throws {
        let rig = Rig(seed: 1)
        let first = Page.capacity - Page.fileHeaderBytes - room
        let model = try make(rig, "f", [first, 1, 100])
        #expect(try content(rig) == model)
        let file = try rig.disk.open("f", .readWrite)
        #expect(try rig.disk.size(of: file) == model.count)
        try rig.disk.truncate(file, to: first)
        #expect(try rig.disk.size(of: file) == first)
    }

    @Test(arguments: -2...Page.frameOverheadBytes + 2)
    func blocksAreFoundWhereverAPageEnds(room: Int) throws {
        let rig = Rig(seed: 1)
        let lengths = [Page.capacity - Page.fileHeaderBytes - room, 1, 100, 140_000, 7]
        let ends = lengths.indices.map { lengths[...$0].reduce(0, +) }
        let (starts, model) = ([0] + ends.dropLast(), rig.payload(ends[ends.count - 1]))
        let id = try rig.disk.open("f", .create)
        try rig.disk.writeBlocks(id, at: 0, [ByteSlice(model)], lengths: lengths)
        #expect(try content(rig) == model)
        let file = EncryptedFile(id, at: "f", on: rig.raw, cipher: rig.cipher)
        for start in starts {
            for range in ends.filter({ $0 > start }).map({ start..<$0 }) {
                let read = try file.readBlocks(in: range) { end in starts.count { $0 < end } }
                #expect(read == Array(model[range]))
                let miscounted = try rig.disk.readBlocks(id, in: range) { _ in 0 }
                #expect(miscounted == read)
            }
        }
    }

    @Test func smallWritesAreFoundAcrossManyPages() throws {
        let rig = Rig(seed: 1)
        let model = try make(rig, "f", [Int](repeating: 200, count: 2_000))
        for start in stride(from: model.count - 1, to: 0, by: -19_997) {
            let file = try rig.disk.open("f", .read)
            #expect(
                try rig.disk.read(file, at: start, count: 500) == Array(model[start...].prefix(500))
            )
        }
    }

    @Test(arguments: Damage.allCases.filter { ![.lostFile, .unreadableSector].contains($0) })
    func damageShortensAReadAndNeverChangesIt(damage: Damage) throws {
        for seed in TestSize.seeds(10) {
            let rig = Rig(seed: seed)
            let model = try make(rig, "f", [64, 70_000, 300, 5_000, 140_000])
            let before = rig.stored("f")
            _ = rig.raw.suffer(damage, at: "f")
            let read = try content(rig)
            #expect(read == Array(model.prefix(read.count)))
            #expect((read.count < model.count) == (rig.stored("f") != before))
        }
    }

    @Test func damageToOnePageLeavesTheOthersReadable() throws {
        let rig = Rig(seed: 1)
        let model = try make(rig, "f", [400_000])
        rig.raw.file(at: "f")?.overwriteAtRest(sectorAt: 2 * Page.byteCount) { _ in 0 }
        let file = try rig.disk.open("f", .read)
        let start = 3 * Page.capacity
        #expect(try rig.disk.read(file, at: start, count: 400_000) == Array(model[start...]))
        #expect(try rig.disk.read(file, at: 2 * Page.capacity, count: 10) == [])
    }

    @Test func framesOfAnotherFileOrKeyringAreRejected() throws {
        let rig = Rig(seed: 1)
        let model = try make(rig, "f", [100_000])
        _ = try make(rig, "g", [100_000])
        let other = Rig(seed: 2)
        other.raw.replace(with: rig.raw.image())
        #expect(try content(other) == [])

        let foreign = ByteSlice(Array(rig.stored("g")[Page.byteCount...]))
        try rig.raw.write(try rig.raw.open("f", .readWrite), at: Page.byteCount, [foreign])
        #expect(try content(rig) == Array(model.prefix(Page.capacity - Page.fileHeaderBytes)))
    }

    @Test func aGapReadsAsZerosAndAWriteReplacesTheRest() throws {
        let rig = Rig(seed: 1)
        let file = try rig.disk.open("f", .create)
        try rig.disk.write(file, at: 0, ["ab"])
        try rig.disk.write(file, at: 4, ["cdef"])
        #expect(try content(rig) == Array("ab\0\0cdef".utf8))
        #expect(throws: DiskError.self) { try rig.disk.truncate(file, to: 5) }
        try rig.disk.write(file, at: 4, ["x"])
        #expect(try content(rig) == Array("ab\0\0x".utf8))
        try rig.disk.write(file, at: 0, ["new"])
        #expect(try content(rig) == Array("new".utf8))
    }

    @Test func aWriteCanBeRetriedAfterTheDiskWasFull() throws {
        let rig = Rig(seed: 1)
        let model = try make(rig, "f", [1_000])
        let file = try rig.disk.open("f", .reopen)
        rig.raw.faults.capacity = rig.raw.usedBytes + 10
        #expect(throws: DiskError.full(path: "f")) { try rig.disk.write(file, at: 1_000, ["more"]) }
        rig.raw.faults.capacity = nil
        try rig.disk.write(file, at: 1_000, ["more"])
        #expect(try content(rig) == model + Array("more".utf8))
    }

    @Test func withoutACipherFilesAreStoredUnchanged() throws {
        let rig = Rig(seed: 1)
        let disk = EncryptedDisk(rig.raw, cipher: nil, journalFolder: "journal")
        try disk.write(try disk.open("f", .create), at: 0, [ByteSlice(Rig.canary)])
        #expect(rig.stored("f") == Rig.canary)
        #expect(rig.leaks == ["f"])
    }
}
