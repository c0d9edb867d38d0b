import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups
@testable import MartletSimulation

/// Segments that refer to a journal, against arrays; odd seeds are encrypted.
@Suite struct SplicedDiskTests {
    @Test(arguments: UInt64(0)..<6) func syncedBytesSurviveFailures(seed: UInt64) throws {
        let story = try SplicedStory(seed: seed, holesFreeSpace: seed < 3)
        for _ in 0..<6 {
            story.rig.raw.changesUntilPowerFails = story.rig.random.below(120)
            do {
                for _ in 0..<100 { try story.step() }
            } catch {
                guard story.rig.raw.isOff else { throw error }
            }
            try story.restart(losingPower: story.rig.random.happens(permille: 700))
            #expect(try story.wrongSegments() == [])
        }
        for group in 0..<3 { try story.delete(group) }
        try story.releaseAll()
        #expect(story.keptFiles == [])
    }

    @Test(arguments: [0, 1] as [UInt64]) func deletionFreesOnlyItsOwnBytes(seed: UInt64) throws {
        let story = try SplicedStory(seed: seed, filled: true)
        let before = story.keptBytes
        try story.restart(losingPower: true)
        try story.delete(1)
        try story.releaseAll()
        #expect(try story.wrongSegments() == [] && story.rig.stored(story.path(0)).count < 500)
        #expect(before > 100_000 && abs(3 * story.keptBytes - 2 * before) < before / 10)
    }

    @Test func smallPayloadsStayOnlyUnderLoadAndBelowTheirLimit() throws {
        let story = try SplicedStory(seed: 0) {
            ($0.payloadBytesMin, $0.smallPayloadBytesMin, $0.smallReferencesMax) = (2_000, 500, 3)
        }
        func copiedBytes(of lengths: [Int]) throws -> Int {
            let before = story.contents[0].isEmpty ? 0 : story.rig.stored(story.path(0)).count
            try story.append(0, lengths: lengths)
            return story.rig.stored(story.path(0)).count - before - lengths.count * "stamp".count
        }
        #expect(try copiedBytes(of: [900, 900, 900]) == 2_700)
        story.isUnderLoad = true
        #expect(try copiedBytes(of: [900, 100, 900, 900]) == 100)
        #expect(try copiedBytes(of: [900, 3_000]) == 900)
        try story.releaseAll()
        #expect(try story.wrongSegments() == [])
    }

    @Test(arguments: [false, true]) func manyHolesAreMadeInSteps(isErasing: Bool) throws {
        let story = try SplicedStory(seed: 0)
        for number in 0..<40 { try story.append(number % 2, lengths: [500]) }
        try story.releaseAll()
        let (before, ledger) = (story.keptBytes, try #require(story.disk.ledger))
        try story.delete(1)
        if isErasing { ledger.beginErasure() }
        #expect(try story.disk.reclaim())
        #expect(story.keptBytes > before * 3 / 4 && ledger.isErased != isErasing)
        while try story.disk.reclaim() {}
        let referenced = story.contents[0].count { $0 != 0 } - 20 * "stamp".count
        #expect(try story.keptBytes == referenced && ledger.isErased && story.wrongSegments() == [])
    }

    @Test func anErasureLeavesOnlyReferencedBytes() throws {
        let story = try SplicedStory(seed: 0, filled: true, blockBytes: 4_096)
        try story.delete(1)
        try story.releaseAll()
        let referenced = story.contents.joined().count { $0 != 0 } - 8 * "stamp".count
        #expect((referenced + 1..<referenced + 2_000).contains(story.keptBytes))
        let ledger = try #require(story.disk.ledger)
        ledger.beginErasure()
        #expect(!ledger.isErased)
        while try story.disk.reclaim() {}
        #expect(try ledger.isErased && story.keptBytes == referenced && story.wrongSegments() == [])
    }

    @Test(arguments: [0, 1] as [UInt64]) func aMostlyDeadFileIsRewrittenOnce(seed: UInt64) throws {
        let story = try SplicedStory(seed: seed, holesFreeSpace: false)
        try story.append(0, lengths: [2_000])
        try story.append(1, lengths: [20_000])
        try story.releaseAll()
        let path = try #require(story.keptFiles.first)
        let original = story.rig.raw.file(at: path)
        try story.delete(1)
        try story.releaseAll()
        let copy = story.rig.raw.file(at: path)
        #expect(copy !== original && story.keptBytes < 2_500)
        try story.restart(losingPower: false)
        #expect(try story.rig.raw.file(at: path) === copy && story.wrongSegments() == [])
    }

    @Test func oneWrongByteInAReferenceIsCorrectedAndReported() throws {
        let story = try SplicedStory(seed: 0, filled: true)
        let path = story.path(1, "refs")
        try #require(!story.rig.stored(path).isEmpty)
        for position in story.rig.stored(path).indices {
            story.rig.raw.file(at: path)?.rot(at: position, bit: 3)
            #expect(try story.wrongSegments() == [])
            let file = try story.disk.open(story.path(1), .read)
            #expect(try story.disk.check(file, upTo: story.contents[1].count) != nil)
            story.disk.close(file)
            story.rig.raw.file(at: path)?.rot(at: position, bit: 3)
        }
    }

    @Test func anUnreadableReferenceProtectsItsBytes() throws {
        let story = try SplicedStory(seed: 0, filled: true)
        for wrong in [[1], []] {
            for position in [20, 21] {
                story.rig.raw.file(at: story.path(1, "refs"))?.rot(at: position, bit: 0)
            }
            try story.restart(losingPower: true)
            try story.releaseAll()
            #expect(try story.wrongSegments() == wrong)
        }
    }

    @Test(arguments: ["groups/1/segments/0.refs", "groups/1/segments"])
    func referencesThatShouldExistProtectTheirBytes(owner: String) throws {
        let story = try SplicedStory(seed: 0, filled: true)
        var expected = ExpectedReferences()
        expected.incomplete = [owner]
        try story.rig.raw.rename(story.path(1, "refs"), to: "elsewhere")
        try story.restart(losingPower: false, without: 1, expecting: expected)
        try story.releaseAll()
        try story.rig.raw.rename("elsewhere", to: story.path(1, "refs"))
        #expect(try story.wrongSegments() == [])
    }

    @Test(arguments: [false, true], [["refs"], ["refs", "log"]])
    func lostReferencesProtectNothingOnceTheirSegmentIsGone(isDropped: Bool, lost: [String]) throws
    {
        let story = try SplicedStory(seed: 0, filled: true)
        var expected = ExpectedReferences()
        expected.incomplete = [story.path(1, "refs")]
        for suffix in lost { try story.rig.raw.delete(story.path(1, suffix)) }
        try story.restart(losingPower: false, without: 1, expecting: expected)
        let partitions = PartitionStorage(on: story.disk, in: "groups")
        let snapshots = try SnapshotStore(on: story.disk, in: "groups", settings: JournalSettings())
        for group in [0, 2] { try story.delete(group) }
        try story.releaseAll()
        #expect(story.keptFiles != [])
        if isDropped {
            try partitions.drop([GroupID(1)], with: snapshots)
        } else {
            try partitions.settle(GroupID(1), on: SegmentManifest())
        }
        try story.releaseAll()
        #expect(story.keptFiles == [])
    }

    @Test func damageSparesTheEarlierEntriesOfAnEncryptedBatch() throws {
        let story = try SplicedStory(seed: 1)
        try story.append(0, lengths: [50_000, 50_000, 50_000])
        #expect(try story.wrongSegments() == [])
        for file in story.rig.raw.files where story.rig.stored(file.path).count > 150_000 {
            story.rig.raw.file(at: file.path)?.rot(at: 145_000, bit: 0)
        }
        let read = try story.disk.read(story.disk.open(story.path(0), .read), at: 0, count: 200_000)
        let isIntact = story.contents[0].starts(with: read)
        #expect(read.count == 100_015 && isIntact)
    }

    @Test func aCorruptJournalFileGetsNoMoreReferences() throws {
        let story = try SplicedStory(seed: 0)
        try story.append(0, lengths: [1_000])
        story.disk.distrustJournalFile(at: "journal/journal-" + FileNumber.text(1))
        try story.append(1, lengths: [1_000])
        #expect(story.disk.takeSuspects() == [story.path(0, "refs")])
        #expect(story.rig.stored(story.path(1)) == story.contents[1])
    }
}

private final class SplicedStory {
    typealias Spliced = SplicedDisk<EncryptedDisk<SimulatedDisk>>

    let rig: Rig
    private(set) var disk: Spliced
    var isUnderLoad = false

    /// The synced bytes of each group's segment, as a manifest would list them.
    private(set) var contents: [[UInt8]] = [[], [], []]
    private var journal: Journal<SimulatedDisk>
    private var files: [Int: FileID] = [:]
    private var index = LogIndex.zero
    private let isEncrypted: Bool
    private let policy: ExtentPolicy
    private let log = GroupID(9)

    init(
        seed: UInt64,
        filled isFilled: Bool = false,
        blockBytes: Int = 1,
        holesFreeSpace: Bool = true,
        adjust: (inout ExtentPolicy) -> Void = { _ in }
    ) throws {
        var policy = ExtentPolicy()
        (policy.payloadBytesMin, policy.percentMin) = (30, 0)
        (policy.blockBytes, policy.holesFreeSpace) = (blockBytes, holesFreeSpace)
        policy.holesAtOnce = 1
        adjust(&policy)
        self.policy = policy
        let rig = Rig(seed: seed)
        let (journal, disk, _) = try Self.open(rig, policy, isEncrypted: seed % 2 == 1)
        self.rig = rig
        self.journal = journal
        self.disk = disk
        isEncrypted = seed % 2 == 1
        try disk.loadReferences(of: [], in: "groups")
        guard isFilled else { return }
        for number in 0..<12 { try append(number % 3, lengths: [9_000]) }
        try releaseAll()
    }

    private static func open(
        _ rig: Rig,
        _ policy: ExtentPolicy,
        isEncrypted: Bool
    ) throws -> (Journal<SimulatedDisk>, Spliced, JournalIndex) {
        let (cipher, ledger) = (isEncrypted ? rig.cipher : nil, ExtentLedger(policy))
        var settings = JournalSettings()
        (settings.cipher, settings.ledger, settings.fileBytes) = (cipher, ledger, 32_768)
        let (journal, index) = try Journal.scan(on: rig.raw, in: "journal", settings: settings)
        let base = EncryptedDisk(rig.raw, cipher: cipher, journalFolder: "journal")
        let disk = Spliced(base, journalFolder: "journal", cipher: cipher, ledger: ledger)
        return (journal, disk, index)
    }

    func path(_ group: Int, _ suffix: String = "log") -> String {
        "groups/\(group)/segments/0.\(suffix)"
    }

    var keptFiles: [String] { rig.raw.files.map(\.path).filter { $0.hasPrefix("journal/records") } }
    var keptBytes: Int { keptFiles.reduce(0) { $0 + rig.stored($1).count(where: { $0 != 0 }) } }

    func step() throws {
        let group = rig.random.below(3)
        switch rig.random.below(12) {
        case 0: try delete(group)
        case 1, 2: try releaseAll()
        default:
            let lengths = (0...rig.random.below(3)).map { _ in rig.length() }
            try append(group, lengths: lengths, isRepeated: rig.random.happens(permille: 200))
        }
    }

    func append(_ group: Int, lengths: [Int], isRepeated: Bool = false) throws {
        var (slices, origins) = ([ByteSlice](), [Int: JournalEntryID]())
        let payloads = lengths.map { ByteSlice(rig.payload($0 + 5)) }
        for (payload, id) in zip(payloads, try write(payloads)) {
            origins[slices.count + 1] = id
            slices += ["stamp", payload[5..<payload.count]]
        }
        let offset = contents[group].count
        if files[group] == nil {
            files[group] = try disk.open(path(group), offset == 0 ? .create : .reopen)
        }
        guard let file = files[group] else { return }
        if isRepeated {
            rig.raw.faults.capacity = rig.raw.usedBytes + rig.random.below(500)
            _ = try? disk.write(file, at: offset, slices, origins: origins)
            rig.raw.faults.capacity = nil
        }
        _ = try disk.write(file, at: offset, slices, origins: origins)
        try disk.sync([file], offset == 0 ? ["groups/\(group)/segments"] : [])
        for slice in slices { contents[group] += slice.array }
    }

    private func write(_ payloads: [ByteSlice]) throws -> [JournalEntryID] {
        var batch = JournalBatch()
        batch.isUnderLoad = isUnderLoad
        for payload in payloads {
            index = index.next
            batch.entries.append(
                JournalEntry(group: log, index: index, term: Term(1), kind: 0, payload: payload)
            )
        }
        try journal.append(batch)
        try journal.sync()
        return batch.entries.map { JournalEntryID(group: log, index: $0.index, term: $0.term) }
    }

    func delete(_ group: Int) throws {
        contents[group] = []
        if let file = files.removeValue(forKey: group) { disk.close(file) }
        for suffix in ["log", "refs"] { try deleteFile(path(group, suffix)) }
    }

    private func deleteFile(_ path: String) throws(DiskError) {
        do throws(DiskError) { try disk.delete(path) } catch .notFound { return }
    }

    func releaseAll() throws {
        _ = try write([ByteSlice(rig.payload(32_768))])
        var batch = JournalBatch()
        batch.markers = [SnapshotMarker(group: log, index: index, term: Term(1))]
        try journal.append(batch)
        try journal.sync()
        try journal.release(log, upTo: index)
        while try disk.reclaim() {}
    }

    func restart(
        losingPower: Bool,
        without skipped: Int? = nil,
        expecting expected: ExpectedReferences = ExpectedReferences()
    ) throws {
        if losingPower { rig.crash() } else { rig.raw.restart() }
        let (journal, disk, found) = try Self.open(rig, policy, isEncrypted: isEncrypted)
        self.journal = journal
        self.disk = disk
        index = found.indexes(of: log)?.upperBound ?? found.groups.first?.marker?.index ?? .zero
        files = [:]
        for group in 0..<3 where contents[group].isEmpty { try delete(group) }
        for group in 0..<3 where !contents[group].isEmpty && group != skipped {
            let (file, size) = (try disk.open(path(group), .readWrite), contents[group].count)
            if let damage = try disk.check(file, upTo: size) { throw damage }
            if try disk.size(of: file) > size { try disk.truncate(file, to: size) }
            disk.close(file)
        }
        try disk.loadReferences(of: (0..<3).map { GroupID($0) }, in: "groups", expecting: expected)
        while try disk.reclaim() {}
    }

    /// Reads each segment in two parts.
    func wrongSegments() throws -> [Int] {
        try (0..<3).filter { group in
            guard case let size = contents[group].count, size > 0 else { return false }
            let (file, split) = (try disk.open(path(group), .read), rig.random.below(size))
            defer { disk.close(file) }
            let start = try disk.read(file, at: 0, count: split)
            let rest = try disk.read(file, at: split, count: size)
            return ByteSlice(start + rest) != ByteSlice(contents[group])
        }
    }
}
