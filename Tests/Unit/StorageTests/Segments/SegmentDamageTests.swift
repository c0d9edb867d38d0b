import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Torn, rotten, missing and foreign files.
struct SegmentDamageTests {
    private let disk = MemoryDisk()
    private var source = BatchSource()

    private static let folder = "groups/2000/segments"

    /// Three sealed segments and one that is written to.
    private mutating func written() throws -> SegmentManifest {
        let segments = try opened(on: disk)
        while segments.manifest.segments.count < 4 {
            try segments.append([try source.next()])
        }
        return try segments.sync()
    }

    private func path(_ state: SegmentState, _ suffix: String = "log") -> String {
        let digits = String(state.baseOffset.number, radix: 16)
        return
            "\(Self.folder)/\(String(repeating: "0", count: 16 - digits.count) + digits).\(suffix)"
    }

    private func isDamage(_ body: () throws(StorageError) -> Void) -> Bool {
        do throws(StorageError) {
            try body()
            return false
        } catch .damaged {
            return true
        } catch {
            return false
        }
    }

    @Test mutating func aTornTailIsCutOff() throws {
        let manifest = try written()
        let last = manifest.segments[3]
        let reopened = disk.reopenedCount
        _ = try opened(on: disk, manifest: manifest)
        #expect(disk.reopenedCount == reopened, "nothing was to be cut")
        disk.change(path(last)) { $0 += [1, 2, 3, 4] }
        let segments = try opened(on: disk, manifest: manifest)
        #expect(disk.files[path(last)]?.bytes.count == last.byteCount)
        #expect(try segments.all(from: 0).count == source.batches.count)
        try segments.append([try source.next()])
        #expect(try segments.all(from: 0).map(\.stamped) == source.batches.map(\.stamped))
    }

    @Test mutating func whatTheSnapshotDoesNotKnowIsDeleted() throws {
        let first = try opened(on: disk)
        for _ in 0..<5 { try first.append([try source.next()]) }
        let manifest = try first.sync()
        let known = source.batches.count
        for _ in 0..<80 { try first.append([try source.next()]) }
        _ = try first.sync()
        let segments = try opened(on: disk, manifest: manifest)
        #expect(segments.endOffset == Offset(Int64(known)))
        #expect(try disk.list(Self.folder).count == 1)
        // What the journal brings again is written again.
        try segments.append(Array(source.batches[known...]))
        #expect(try segments.all(from: 0).map(\.stamped) == source.batches.map(\.stamped))
    }

    @Test mutating func everyByteIsChecked() throws {
        let manifest = try written()
        for number in [1, 3] { try expectEveryByteIsChecked(of: number, manifest) }
        let segments = try opened(on: disk, manifest: manifest)
        for number in 0..<4 {
            #expect(try segments.verify(number) == manifest.segments[number].byteCount)
        }
        #expect(try segments.verify(4) == nil)
    }

    private func expectEveryByteIsChecked(of number: Int, _ manifest: SegmentManifest) throws {
        let sealed = manifest.segments[number]
        for place in 64..<sealed.byteCount {
            disk.change(path(sealed)) { $0[place] ^= 0x01 }
            let segments = try opened(on: disk, manifest: manifest)
            #expect(isDamage { () throws(StorageError) in _ = try segments.verify(number) })
            #expect(
                isDamage { () throws(StorageError) in
                    let range = try segments.reader.range(
                        from: sealed.baseOffset,
                        bytesMax: 9_000,
                        before: sealed.endOffset
                    )
                    if let range { _ = try segments.reader.bytes(in: range) }
                },
                "byte \(place)"
            )
            disk.change(path(sealed)) { $0[place] ^= 0x01 }
        }
    }

    /// A batch's own checksum leaves out its offset, whose last byte is at 7, and its epoch, at 15.
    @Test(arguments: [7, 15])
    mutating func aRottenStampBehindTheFirstBlockIsNotServed(place: Int) throws {
        let segments = try opened(on: disk, .small(1 << 20))
        for _ in 0..<3 { _ = try source.next(size: 70_000) }
        let manifest = try segments.flush(source.partition)
        let second = 64 + source.batches[0].byteCount
        disk.change(path(manifest.segments[0])) { $0[second + place] ^= 1 }
        #expect(throws: StorageError.self) { try segments.all(from: 0, bytesMax: 1 << 20) }
    }

    /// Three blocks of two batches each, read from a block's beginning and from its middle.
    @Test(arguments: [0, 1], 1..<6)
    mutating func nothingRottenIsLeftForTheSystemToSend(first: Int, rotten: Int) throws {
        let segments = try opened(on: disk, .small(1 << 20))
        for _ in 0..<6 { _ = try source.next(size: 40_000) }
        let state = try segments.flush(source.partition).segments[0]
        let offset = source.batches[first].baseOffset
        func left() throws -> FileBytes? {
            let reader = segments.reader
            return try reader.range(from: offset, bytesMax: 1 << 20, before: state.endOffset)
                .flatMap { try reader.parts(of: $0, mayLeave: true).first { $0.file != nil } }
        }
        let sizes = source.batches.map(\.byteCount)
        #expect(try left()?.bytes.count == sizes[first...].reduce(0, +))
        disk.change(path(state)) { $0[sizes[..<rotten].reduce(64, +) + 15] ^= 1 }
        #expect(throws: StorageError.self) { try left() }
    }

    @Test mutating func missingAndShortFilesAreDamage() throws {
        let manifest = try written()
        for number in [0, 3] {
            let path = path(manifest.segments[number])
            let bytes = try #require(disk.files[path]).bytes
            disk.change(path) { $0.removeLast() }
            #expect(
                try opened(on: disk, manifest: manifest).findFlawed() == [manifest.segments[number]]
            )
            try disk.delete(path)
            #expect(
                try opened(on: disk, manifest: manifest).findFlawed() == [manifest.segments[number]]
            )
            let file = try disk.open(path, .create)
            try disk.write(file, at: 0, [ByteSlice(bytes)])
        }
        #expect(try opened(on: disk, manifest: manifest).findFlawed() == [])
    }

    @Test mutating func anIndexIsMadeAnewIfItIsMissingOrWrong() throws {
        let manifest = try written()
        let path = path(manifest.segments[1], "index")
        let sound = try #require(disk.files[path]).bytes
        for place in sound.indices {
            disk.change(path) { $0[place] ^= 0x04 }
            let segments = try opened(on: disk, manifest: manifest)
            #expect(try segments.all(from: 0).count == source.batches.count)
            _ = try segments.verify(1)
            #expect(disk.files[path]?.bytes == sound, "byte \(place)")
        }
        disk.change(path) { $0.removeLast(7) }
        #expect(try opened(on: disk, manifest: manifest).all(from: 0).count == source.batches.count)
        try disk.delete(path)
        let segments = try opened(on: disk, manifest: manifest)
        #expect(try segments.all(from: 0).count == source.batches.count)
        _ = try segments.verify(1)
        #expect(disk.files[path]?.bytes == sound)
    }

    @Test mutating func aNewerFormatIsNotTouched() throws {
        let manifest = try written()
        let path = path(manifest.segments[0])
        disk.change(path) { bytes in
            bytes[8] = 3
            var writer = ByteWriter()
            writer.integer(CRC32C.of(Array(bytes[0..<32])))
            bytes.replaceSubrange(32..<36, with: writer.bytes)
        }
        #expect(throws: StorageError.newerFormat(path: path, found: 3, supported: 2)) {
            try opened(on: disk, manifest: manifest).findFlawed()
        }
    }

    @Test mutating func anotherPartitionsSegmentIsDamage() throws {
        let manifest = try written()
        for number in 0..<4 {
            let source = path(manifest.segments[number])
            let target = source.replacing("2000", with: "2001")
            try disk.rename(source, to: target)
        }
        let segments = try Segments(on: disk, in: "groups", of: GroupID(2_001), manifest: manifest)
        #expect(try segments.findFlawed() == manifest.segments)
    }

    @Test(arguments: 0..<10)
    func aManifestOfGarbageIsRefusedOrSound(seed: Int) throws {
        var random = SeededGenerator(seed: seed)
        var test = SegmentDamageTests()
        let sound = try test.written().encoded
        #expect(try SegmentManifest(decoding: sound).encoded == sound)
        for _ in 0..<300 {
            var bytes = sound.array
            for _ in 0..<3 {
                bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(
                    in: 0...255,
                    using: &random
                )
            }
            if Bool.random(using: &random) {
                bytes.removeLast(Int.random(in: 0..<40, using: &random))
            }
            guard let manifest = try? SegmentManifest(decoding: ByteSlice(bytes)) else { continue }
            // Whatever was believed, the files have the last word.
            _ = try? opened(on: test.disk, manifest: manifest)
        }
    }
}
