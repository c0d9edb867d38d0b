import MartletCheckers
import MartletEnvironment
import MartletKeyspace
import MartletModel
import Testing

@testable import MartletSimulation
@testable import MartletStorage

@Suite struct EncryptedValuesTests {
    private let rig = Rig(seed: 1)
    private let group = GroupID(2_000)
    private let history = HistoryID(seed: 7)

    private func noise(_ count: Int) -> ByteSlice {
        ByteSlice((0..<count).map { _ in UInt8(truncatingIfNeeded: rig.random.next()) })
    }

    private func flush(_ values: [ByteSlice], to disk: some Disk) throws -> ValueManifest {
        var replica = KeyspaceReplica()
        replica.flushesTail = true
        let commands: [KeyspaceCommand] =
            [.useValueFiles(ValueLayout(history: history, inlineBytesMax: 8))]
            + values.map { .put(PutRequest(key: "key", value: $0)) }
        for command in commands { _ = replica.keyspace.apply(command, at: .zero) }
        return try ValueStore(on: disk, in: "groups").flush(replica, of: group).manifest
    }

    /// The indexes of the values that cannot be read, when each has its own reader.
    private func lost(_ values: [ByteSlice], in files: ValueManifest, on disk: some Disk) -> [Int] {
        values.indices.filter { index in
            let handle = ValueHandle(
                history: history,
                position: ChangePosition(revision: Revision(Int64(index) + 2)),
                digest: ValueDigest(of: values[index])
            )
            let reader = ValueReader(on: disk, in: "groups")
            return (try? reader.value(of: handle, in: files, group: group)) != values[index]
        }
    }

    /// Sends one file from an unencrypted disk, in pieces that do not end with its blocks.
    private func transfer(_ values: [ByteSlice], to disk: some Disk) throws -> ValueManifest {
        let sender = MemoryDisk()
        var files = try flush(values, to: sender)
        let (listing, store) = (ValueListing(files), ValueStore(on: disk, in: "groups"))
        let intake = try ValueIntake(
            listing,
            of: group,
            in: store,
            held: [],
            after: IntakeProgress()
        )
        let source = ValueStore(on: sender, in: "groups")
        while let offset = intake.next {
            try intake.append(
                ValueExport(listing).bytes(from: offset, count: 100_000, of: group, in: source)
            )
        }
        let numbers = try intake.finish().entries.map(\.number)
        try #require(try store.numbers(of: group) == numbers)
        let file = try store.open(numbers[0], of: group)
        files.histories[0].entries[0] = ValueManifest.Entry(
            file: file,
            retained: listing.entries[0].retained
        )
        return files
    }

    @Test func valuesAreEncryptedAndSurviveARotationAndDamageToAnotherBlock() throws {
        let values = (0..<40).map { _ in noise(4_096) }
        let files = try flush(values, to: rig.disk)
        rig.crash()

        let path = ValueFolder(in: "groups", of: group).path(of: 1)
        let stored = try #require(rig.raw.file(at: path)).read(at: 0, count: 1_000)
        #expect(stored.firstRange(of: values[0][0..<16].array) == nil)
        _ = rig.raw.rot(path, in: 500..<600)
        #expect(try [ValueStore(on: rig.disk, in: "groups").open(1, of: group)] == files.files)
        #expect(lost(values, in: files, on: rig.disk) == [0])
    }

    @Test(arguments: [false, true])
    func eachValueIsReadWithoutItsPage(isReceived: Bool) throws {
        let raw = MemoryDisk()
        let disk = EncryptedDisk(raw, cipher: rig.cipher, journalFolder: "journal")
        let values = (0..<1_000).map { _ in noise(100 + rig.random.below(400)) }
        let files = try isReceived ? transfer(values, to: disk) : flush(values, to: disk)
        let file = try #require(raw.files.values.first)
        file.readCounts = []
        #expect(lost(values, in: files, on: disk).isEmpty)
        #expect(file.readCounts.reduce(0, +) < values.reduce(0) { $0 + $1.count } * 3 / 2)
    }

    @Test func aReceivedFileIsReadableWithoutRoomToFrameItsBlocks() throws {
        let raw = MemoryDisk()
        raw.capacity = 200_000
        let disk = EncryptedDisk(raw, cipher: rig.cipher, journalFolder: "journal")
        let values = (0..<40).map { _ in noise(4_096) }
        #expect(lost(values, in: try transfer(values, to: disk), on: disk).isEmpty)
    }
}
