import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import MartletStreams
import Testing

/// Fetches of batches that stay in the journal, and the cleaning of the files that they are sent from.
@Suite struct ReferencedReadTests {
    private let story: ReferenceStory

    init() throws { story = try ReferenceStory() }

    @Test(arguments: [0, 1, 2, 7], [0, 90_000, 1 << 20])
    func partsAreTheStampedBatches(first: Int, bytesMax: Int) throws {
        for mayLeave in [false, true] {
            let (range, parts) = try story.fetch(
                from: first,
                bytesMax: bytesMax,
                mayLeave: mayLeave
            )
            let batches = story.batches.filter { range.offsets.contains($0.baseOffset) }
            let isSame = story.contents(of: parts) == ByteSlices(batches.map(\.stamped)).joined
            #expect(isSame && !batches.isEmpty)
            let largeCount = batches.count { $0.byteCount > 1_000 }
            #expect(parts.count { $0.file != nil } == (mayLeave ? largeCount : 0))
        }
    }

    @Test func aSmallReferenceLeavesItsLargeNeighboursInTheFile() throws {
        let story = try ReferenceStory(payloadBytesMin: 100)
        let parts = try story.fetch(from: 0, bytesMax: 1 << 20).parts
        let isSame = story.contents(of: parts) == ByteSlices(story.batches.map(\.stamped)).joined
        #expect(isSame && parts.count { $0.file != nil } == 6)
        #expect(try story.log().bytes.count < 300)
    }

    @Test func eachByteIsReadOnceAndAllStampsTogether() throws {
        let (journal, log) = (story.journalFile, try story.log())
        (journal.readCounts, log.readCounts) = ([], [])
        let (range, _) = try story.fetch(from: 0, bytesMax: 1 << 20)
        #expect(log.readCounts.count == 1)
        #expect((journal.readCounts + log.readCounts).reduce(0, +) == range.byteCount)
    }

    @Test func twoFetchesAreReadAhead() throws {
        let (range, parts) = try story.fetch(from: 0, bytesMax: 90_000)
        let ahead = story.journalFile.prefetched.dropFirst(parts.count { $0.file != nil })
        let byteCount = ahead.reduce(0) { $0 + $1.count }
        #expect((2 * range.byteCount - 1_000...2 * range.byteCount).contains(byteCount))
        let (_, next) = try story.fetch(from: 3, bytesMax: 90_000)
        for part in next where part.file != nil {
            #expect(ahead.contains(part.position..<part.position + part.bytes.count))
        }
    }

    /// The read begins in the middle of a block.
    @Test(arguments: [false, true], 0..<6)
    func damageToAReferencedBatchIsFound(mayLeave: Bool, number: Int) throws {
        let region = try story.fetch(from: 0).parts.filter { $0.file != nil }[number]
        story.journalFile.bytes[region.position + region.bytes.count - 1] ^= 1
        #expect(throws: StorageError.self) { try story.fetch(from: 1, mayLeave: mayLeave) }
    }

    @Test(arguments: [false, true]) func damageToAStampIsFound(mayLeave: Bool) throws {
        let log = try story.log()
        log.bytes[log.bytes.count - 1] ^= 1
        #expect(throws: StorageError.self) { try story.fetch(from: 0, mayLeave: mayLeave) }
    }

    @Test(arguments: [false, true]) func aTruncatedJournalFileIsFound(mayLeave: Bool) throws {
        let last = try #require(try story.fetch(from: 0).parts.last)
        story.journalFile.bytes = Array(story.journalFile.bytes.prefix(last.position + 100))
        #expect(throws: StorageError.self) { try story.fetch(from: 0, mayLeave: mayLeave) }
    }

    @Test func holesWaitUntilTheBytesAreSent() throws {
        try story.releaseJournalFile()
        var parts = try story.fetch(from: 0).parts
        let (expected, used) = (story.contents(of: parts), story.usedBytes)
        try story.delete(story.groups[0])
        for _ in 0...JournalLimits.postponementsMax { try story.reclaim() }
        let isIntact = story.contents(of: parts) == expected
        #expect(isIntact && story.usedBytes == used)
        parts = []
        try story.reclaim()
        #expect(story.usedBytes < used - 150_000)
    }

    @Test func aFileThatStaysPinnedIsReplaced() throws {
        try story.releaseJournalFile()
        let (original, used) = (story.journalFile.bytes, story.usedBytes)
        story.journalFile.isPinned = true
        try story.delete(story.groups[1])
        for _ in 0..<JournalLimits.postponementsMax { try story.reclaim() }
        #expect(story.usedBytes == used)
        try story.reclaim()
        let isUnchanged = story.journalFile.bytes == original
        #expect(isUnchanged && story.usedBytes < used - 150_000)
        try story.fetch(from: 0)
    }

    @Test func anErasureReplacesAFileThatIsBeingSent() throws {
        try story.releaseJournalFile()
        let parts = try story.fetch(from: 0).parts
        let (expected, used) = (story.contents(of: parts), story.usedBytes)
        try story.delete(story.groups[0])
        try story.reclaim()
        story.ledger.beginErasure()
        try story.reclaim()
        let isIntact = story.contents(of: parts) == expected
        #expect(isIntact && story.ledger.isErased && story.usedBytes < used - 150_000)
    }

    @Test func aFileThatWasReferencedIsNeverReused() throws {
        for group in story.groups { try story.delete(group) }
        try story.releaseJournalFile()
        #expect(!story.raw.files.values.contains { $0 === story.journalFile })
    }
}

/// Two partitions whose batches alternate in one journal file.
///
/// Each has three blocks of two large batches,
/// with a small one between them.
private final class ReferenceStory {
    let raw = MemoryDisk()
    let ledger: ExtentLedger
    let groups = [GroupID(2_000), GroupID(2_001)]
    let journalFile: MemoryDisk.File
    private(set) var batches: [StoredBatch] = []
    private let disk: SplicedDisk<MemoryDisk>
    private let journal: Journal<MemoryDisk>
    private var manifest = SegmentManifest()
    private var index = LogIndex.zero
    private static let fileBytes = 600_000
    private static let log = GroupID(9)

    init(payloadBytesMin: Int = 30_000) throws {
        var policy = ExtentPolicy()
        (policy.payloadBytesMin, policy.percentMin) = (payloadBytesMin, 0)
        ledger = ExtentLedger(policy)
        var settings = JournalSettings()
        (settings.ledger, settings.fileBytes) = (ledger, Self.fileBytes)
        (journal, _) = try Journal.scan(on: raw, in: "journal", settings: settings)
        disk = SplicedDisk(raw, journalFolder: "journal", cipher: nil, ledger: ledger)
        let first = raw.files["journal/journal-" + FileNumber.text(1)]
        journalFile = try #require(first)
        try disk.loadReferences(of: [], in: "groups")
        var source = BatchSource()
        var origins = [BatchOrigins(), BatchOrigins()]
        for number in 0..<9 {
            let batch = try source.next(size: number % 3 == 1 ? 100 : 40_000)
            for place in groups.indices {
                try write(batch.received)
                origins[place].add(batch.baseOffset, group: Self.log, index: index, term: Term(1))
            }
        }
        batches = source.batches
        for (group, origins) in zip(groups, origins) {
            let segments = try Segments(
                on: disk,
                in: "groups",
                of: group,
                settings: .small(1 << 20),
                manifest: SegmentManifest()
            )
            segments.origins = origins
            manifest = try segments.flush(source.partition)
        }
    }

    /// The bytes of the released files that are not zero.
    var usedBytes: Int {
        let released = raw.files.filter { $0.key.hasPrefix("journal/records") }
        return released.values.reduce(0) { $0 + $1.bytes.count(where: { $0 != 0 }) }
    }

    func log() throws -> MemoryDisk.File {
        let path = SegmentFiles(in: "groups", of: groups[0]).path(of: manifest.segments[0])
        return try #require(raw.files[path])
    }

    @discardableResult
    func fetch(
        from number: Int,
        bytesMax: Int = 1 << 20,
        mayLeave: Bool = true
    ) throws -> (range: SegmentRange, parts: [FileBytes]) {
        let reader = SegmentReader(on: disk, in: "groups", of: groups[0], manifest: manifest)
        let offset = batches[number].baseOffset
        let found = try reader.range(from: offset, bytesMax: bytesMax, before: Offset(.max))
        let range = try #require(found)
        return (range, try reader.parts(of: range, mayLeave: mayLeave))
    }

    /// What a socket would send now.
    func contents(of parts: [FileBytes]) -> ByteSlice {
        let stored = ByteSlice(journalFile.bytes)
        let slices = parts.map { part in
            part.file == nil ? part.bytes : stored[part.position..<part.position + part.bytes.count]
        }
        return ByteSlices(slices).joined
    }

    func delete(_ group: GroupID) throws {
        try disk.delete(
            SegmentFiles(in: "groups", of: group).referencesPath(of: manifest.segments[0])
        )
    }

    func releaseJournalFile() throws {
        try write(ByteSlice([UInt8](repeating: 1, count: Self.fileBytes / 2)))
        var batch = JournalBatch()
        batch.markers = [SnapshotMarker(group: Self.log, index: index, term: Term(1))]
        try journal.append(batch)
        try journal.sync()
        try journal.release(Self.log, upTo: index)
        try reclaim()
    }

    func reclaim() throws { while try disk.reclaim() {} }

    private func write(_ payload: ByteSlice) throws {
        index = index.next
        var batch = JournalBatch()
        batch.entries = [
            JournalEntry(group: Self.log, index: index, term: Term(1), kind: 0, payload: payload)
        ]
        try journal.append(batch)
        try journal.sync()
    }
}
