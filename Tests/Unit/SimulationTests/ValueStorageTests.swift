import MartletEnvironment
import MartletKeyspace
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups
@testable import MartletSimulation

@Suite struct ValueStorageTests {
    /// Has three files of ten keys each.
    private func flushed(
        configure: (inout ValueFileSettings) -> Void = { _ in }
    ) throws -> StoredKeyspace {
        let stored = try StoredKeyspace(configure: configure)
        stored.useFiles()
        stored.put(0..<30)
        stored.save()
        try #require(stored.listed == [1, 2, 3])
        return stored
    }

    @Test(arguments: 0..<12 as Range<UInt64>)
    func aKeyspaceEqualsItsModelThroughFailedSnapshotsAndRestarts(seed: UInt64) throws {
        let stored = try StoredKeyspace(seed: seed) { $0.smallFilesMax = 2 }
        stored.useFiles()
        for round in 0..<40 {
            stored.change(round % 13)
            stored.disk.faults.fullPermille = seed % 2 == 0 ? 100 : 0
            stored.save()
            stored.disk.faults.fullPermille = 0
            if round % 7 == 0 { try stored.restart() }
            try stored.verify()
        }
        stored.replica.cleansFilesBelow = .max
        #expect(stored.save())
        stored.replica.cleansFilesBelow = .max
        #expect(stored.save())
        #expect(try stored.onDisk == stored.listed && stored.replica.files.deadBytes == 0)
    }

    @Test(arguments: [false, true])
    func powerMayFailAtEveryStepOfASnapshot(isMigration: Bool) throws {
        for step in 0... {
            let stored = try StoredKeyspace(seed: UInt64(step))
            if !isMigration { stored.useFiles() }
            stored.put(0..<20)
            stored.save()
            #expect(try stored.onDisk.isEmpty == isMigration)
            stored.useFiles()
            stored.put(1..<19)
            stored.compact()
            stored.disk.changesUntilPowerFails = step
            stored.save()
            let hasFailed = stored.disk.isOff
            try stored.restart()
            try stored.verify()
            #expect(stored.save())
            #expect(try stored.onDisk == stored.listed)
            guard hasFailed else { return #expect(step > 15) }
        }
    }

    @Test func aFullDiskFailsTheSnapshotWithoutPilingUpFiles() throws {
        let stored = try flushed()
        stored.put(30..<60)
        var capacity = stored.disk.usedBytes
        repeat {
            try #require(try stored.onDisk.count <= 6 && capacity < 100_000)
            capacity += 100
            stored.disk.faults.capacity = capacity
        } while !stored.save()
        try stored.restart()
        try stored.verify()
    }

    @Test func cleaningDoesNotKeepTheSpaceThatASnapshotNeeds() throws {
        for room in stride(from: 300, to: 1_500, by: 50) {
            let stored = try flushed()
            stored.delete((0..<30).filter { $0 % 5 != 0 })
            stored.compact()
            try stored.restart()
            stored.disk.faults.capacity = stored.disk.usedBytes + room
            #expect(stored.save() || stored.save())
            try stored.verify()
        }
    }

    @Test func theListingAndLayoutChunksKeepTheirBytes() throws {
        let stored = try StoredKeyspace()
        let history = HistoryID(seed: 7, generation: 2)
        let layout = ValueLayout(history: history, inlineBytesMax: 128, lastGeneration: 3)
        stored.apply(.useValueFiles(layout))
        stored.save()
        try stored.restart()
        #expect(stored.replica.keyspace.valueLayout == layout)
        let snapshot = try #require(try stored.thread.snapshots.latest(of: stored.group))
        var chunks: [[UInt8]] = []
        try stored.thread.snapshots.contents(of: snapshot) { chunks.append($0.array) }
        let layoutChunk: [UInt8] = [0x24, 7, 0, 0, 0, 0, 0, 0, 0, 2, 3, 0x80, 1]
        #expect(chunks.first == [0x23, 1])
        #expect(chunks.contains(layoutChunk))
    }

    @Test func aShortTailStaysInTheSnapshotUnlessItIsFlushed() throws {
        let stored = try flushed()
        stored.put([40], bytes: 20)
        stored.save()
        try stored.restart()
        #expect(stored.listed == [1, 2, 3] && stored.replica.keyspace.cachedByteCount == 20)
        stored.replica.flushesTail = true
        stored.save()
        #expect(stored.listed == [1, 2, 3, 4] && stored.replica.keyspace.cachedByteCount == 0)
    }

    @Test func aDeletedKeyDoesNotReturnWhenItsTombstoneIsGone() throws {
        let stored = try flushed()
        stored.delete([5])
        stored.put([40])
        stored.compact()
        stored.save()
        try stored.restart()
        #expect(stored.listed.contains(1) && stored.replica.files.deadBytes == 120)
        try stored.verify()
    }

    @Test func theEndOfAnImportRemovesWhatItsSourceHadCompacted() throws {
        let stored = try StoredKeyspace()
        stored.useFiles()
        let versions = (2...9 as ClosedRange<Int64>).map { revision in
            var version = ImportedVersion(
                revision: revision,
                key: "a",
                createRevision: 2,
                version: revision - 1
            )
            version.value = ByteSlice("the value of revision \(revision)")
            return version
        }
        let steps: [ImportKeyspaceRequest.Step] = [
            .begin(ImportBegin(revision: 9, compactRevision: 5)),
            .chunk(ImportChunk(versions: versions)), .finish(ImportFinish(chunkCount: 1)),
        ]
        for step in steps {
            stored.apply(.importKeyspace(ImportKeyspaceRequest(id: 1, step: step)))
            stored.save()
            try stored.restart()
            try stored.verify()
        }
        #expect(stored.replica.files.entries.map(\.retained.count) == [5])
    }

    @Test func cleaningIsSpreadOverSnapshots() throws {
        let stored = try flushed { $0.bytesCleanedAtOnce = 1 }
        stored.put([0, 10, 20])
        stored.compact()
        for remaining in [2, 1, 0] {
            stored.replica.cleansFilesBelow = 4
            stored.save()
            #expect(stored.listed.count { $0 < 4 } == remaining)
            #expect(stored.replica.files.hasMoreToClean == (remaining > 0))
        }
        try stored.verify()
    }

    @Test func smallFilesAreMerged() throws {
        let stored = try StoredKeyspace { $0.smallFilesMax = 4 }
        stored.useFiles()
        for key in 0..<20 {
            stored.put([key])
            stored.save()
        }
        #expect(try stored.onDisk.count == 4)
        try stored.verify()
    }

    @Test func randomOverwritesAreWrittenLessThanOneAndAHalfTimes() throws {
        let stored = try StoredKeyspace { ($0.blockBytes, $0.fileBytes) = (8_000, 50_000) }
        var (random, written) = (SeededGenerator(seed: 1, subsystem: "keys"), 0)
        stored.disk.onWrite = { _, slices in written += slices.reduce(0) { $0 + $1.count } }
        stored.useFiles()
        for _ in 0..<40 {
            stored.put((0..<40).map { _ in random.below(200) }, bytes: 1_000)
            stored.compact()
            stored.save()
        }
        #expect(written < 1_600 * 1_450)
        #expect(stored.replica.files.byteCount < 3 * 200_000)
    }

    @Test func aRetiredFileStaysWhileItIsPinnedAndAListedOneAlways() throws {
        let stored = try flushed()
        try withExtendedLifetime(stored.replica.files) {
            stored.put(0..<10)
            stored.compact()
            for _ in 0..<2 { stored.save(deletesRetired: false) }
            _ = stored.thread.run(.deleteValueFiles(stored.group, [2]))
            let onDisk = try stored.onDisk
            #expect(onDisk == [1, 2, 3, 4])
        }
        try stored.restart()
        #expect(try stored.onDisk == [2, 3, 4])
        _ = stored.thread.run(.drop(stored.group))
        stored.disk.losePower()
        #expect(stored.disk.usedBytes == 0)
    }

    @Test func aNumberIsNotUsedAgainAfterARestart() throws {
        let stored = try flushed()
        stored.delete(0..<30)
        stored.compact()
        stored.save()
        try stored.restart()
        #expect(try stored.onDisk.isEmpty)
        stored.put([1])
        stored.save()
        #expect(stored.listed == [4])
    }

    @Test func aMissingFileIsALostSnapshotWhoseOtherFilesStay() throws {
        let stored = try flushed()
        _ = stored.disk.suffer(.lostFile, at: stored.path(of: 2))
        #expect(throws: RecoveryError.self) { try stored.restart() }
        #expect(try stored.restart(hasPeers: true).count == 1)
        #expect(try stored.onDisk == [1, 3])
    }

    @Test func cleaningReportsADamagedFileAndContinuesWithTheOthers() throws {
        let stored = try flushed()
        stored.put((0..<30).filter { $0 % 10 != 0 })
        stored.compact()
        _ = stored.disk.rot(stored.path(of: 2), in: 0..<100)
        #expect(stored.save())
        #expect(stored.listed.filter { $0 < 4 } == [2] && stored.findings.count == 1)
    }

    @Test func aLostValueIsCarriedAsMissingUntilACopyRepairsIt() throws {
        let stored = try flushed()
        _ = stored.disk.rot(stored.path(of: 1), in: 0..<100)
        let lost = try stored.unreadable()
        #expect(lost.count == 1)
        stored.replica.repairs = [ValueFileRepair(number: 1, values: lost.mapValues { _ in "no" })]
        stored.save()
        #expect(stored.listed == [1, 2, 3])
        stored.replica.repairs = [ValueFileRepair(number: 1, abandoned: Set(lost.keys))]
        stored.save()
        stored.put([9])
        stored.compact()
        stored.replica.cleansFilesBelow = .max
        stored.save()
        try stored.restart()
        let entry = stored.replica.files.entries[0]
        #expect(entry.missing == lost.keys.sorted() && entry.deadBytes == 0)
        #expect(try stored.unreadable() == lost)
        stored.replica.repairs = [ValueFileRepair(number: entry.file.number, values: lost)]
        stored.save()
        try stored.verify()
    }

    @Test(arguments: [false, true])
    func aFileThatIsMovedAwayAndBackLosesNoValue(isCopyBegun: Bool) throws {
        let stored = try flushed()
        let (disk, path) = (stored.disk, stored.path(of: 1))
        try disk.rename(path, to: path + ".moved")
        if isCopyBegun { disk.close(try disk.open(path, .create)) }
        let all = Set(stored.replica.files.entries[0].retained)
        stored.replica.repairs = [ValueFileRepair(number: 1, abandoned: all)]
        #expect(stored.save())
        #expect(!stored.listed.contains(1))
        #expect(try stored.thread.values.numbers(of: stored.group).contains(1) == isCopyBegun)
        try disk.rename(path + ".moved", to: path)
        #expect(stored.save())
        try stored.verify()
    }

    @Test func aFailedReadGivesUpNoValue() throws {
        let stored = try flushed()
        stored.disk.faults.readFaultPermille = 1_000
        let all = Set(stored.replica.files.entries[0].retained)
        stored.replica.repairs = [ValueFileRepair(number: 1, abandoned: all)]
        stored.save()
        stored.disk.faults.readFaultPermille = 0
        try stored.verify()
    }

    @Test(arguments: [10, 40, 150])
    func theScrubberFindsADamagedIndexWhichNeedsNoPeer(bytesFromEnd: Int) throws {
        let stored = try flushed()
        let offset = stored.replica.files.files[1].byteCount - bytesFromEnd
        _ = stored.disk.rot(stored.path(of: 2), in: offset..<offset + 1)
        for step in 0..<100 {
            let job = SnapshotJob.scrub(byteCount: 200, files: step == 0 ? [] : nil)
            if case .scrubbed(let report) = stored.thread.run(job),
                case .valueFile(stored.group, let number, .damaged)? = report.finding
            {
                stored.replica.repairs.append(ValueFileRepair(number: number))
            }
        }
        #expect(stored.replica.repairs.map(\.number) == [2])
        stored.save()
        try stored.restart()
        try stored.verify()
    }
}
