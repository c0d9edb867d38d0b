import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

@testable import MartletSimulation

struct EncryptedJournalTests {
    private let group = GroupID(1)

    private func open(
        _ rig: Rig,
        cipher: DataCipher? = nil,
        hasPeers: Bool = false
    ) throws(StorageError) -> (journal: Journal<SimulatedDisk>, entries: [JournalEntry]) {
        var settings = JournalSettings()
        settings.fileBytes = 16 << 10
        settings.salt = rig.random.next()
        settings.isRepairable = hasPeers
        settings.cipher = cipher ?? rig.cipher
        let (journal, groups) = try Journal.open(on: rig.raw, in: "journal", settings: settings)
        return (journal, groups.first?.entries ?? [])
    }

    private func batch(_ index: Int, _ payload: [UInt8]) -> JournalBatch {
        var batch = JournalBatch()
        let state = JournalState(term: Term(1), votedFor: 1, commitIndex: .zero)
        batch.states = [JournalGroupState(group: group, state: state)]
        batch.entries = [
            JournalEntry(
                group: group,
                index: LogIndex(UInt64(index)),
                term: Term(1),
                kind: 1,
                payload: ByteSlice(payload)
            )
        ]
        return batch
    }

    private func fill(_ rig: Rig, batches: Int) throws -> Journal<SimulatedDisk> {
        let journal = try open(rig).journal
        for index in 1...batches {
            try journal.append(batch(index, rig.payload(3_000)))
            try journal.sync()
        }
        return journal
    }

    @Test(arguments: TestSize.seeds(20))
    func aTornTailIsDroppedAndSyncedBatchesSurvive(seed: UInt64) throws {
        let rig = Rig(seed: seed)
        var written: [ByteSlice] = []
        var syncedCount = 0
        for _ in 0..<6 {
            let (journal, entries) = try open(rig)
            #expect(entries.count >= syncedCount)
            #expect(entries.map(\.payload) == Array(written.prefix(entries.count)))
            (written, syncedCount) = (entries.map(\.payload), entries.count)
            rig.raw.changesUntilPowerFails = rig.random.below(25)
            do throws(StorageError) {
                while true {
                    let payload = rig.payload(rig.length())
                    written.append(ByteSlice(payload))
                    try journal.append(batch(written.count, payload))
                    guard rig.random.happens(permille: 500) else { continue }
                    try journal.sync()
                    syncedCount = written.count
                }
            } catch {
                #expect(rig.raw.isOff)
            }
            rig.crash()
        }
        #expect(rig.leaks == [])
    }

    @Test func corruptionIsDistinguishedFromATornTailAndScrubbed() throws {
        let rig = Rig(seed: 1)
        let journal = try fill(rig, batches: 12)
        let store = try SnapshotStore(on: rig.disk, in: "groups", settings: JournalSettings())
        let scrubber = Scrubber(store)
        scrubber.begin(journal.coldFiles)
        let clean = scrubber.advance(byteCount: 1 << 20)
        #expect(clean.isPassDone && clean.finding == nil && clean.fileCount > 0)

        _ = rig.raw.rot("journal/journal-0000000000000001", in: 4_000..<5_000)
        scrubber.begin(journal.coldFiles)
        #expect(scrubber.advance(byteCount: 1 << 20).finding != nil)
        #expect(throws: StorageError.self) { try open(rig) }
        let repairable = try open(rig, hasPeers: true)
        #expect(repairable.journal.damages.count == 1 && repairable.entries.count == 1)
    }

    @Test func anotherKeyringIsAnErrorAndChangesNothingEvenWithPeers() throws {
        let rig = Rig(seed: 1)
        _ = try fill(rig, batches: 3)
        let before = rig.raw.files.map { rig.stored($0.path) }
        let error = #expect(throws: StorageError.self) {
            try open(rig, cipher: Rig(seed: 2).cipher, hasPeers: true)
        }
        #expect(error?.description.contains("cannot be decrypted") == true)
        #expect(rig.raw.files.map { rig.stored($0.path) } == before)
    }

    @Test(arguments: [0, 1, 63_999, 64_000, 64_001, 128_000])
    func aBodyOpensOnlyWholeAndInItsContext(count: Int) {
        let rig = Rig(seed: 1)
        let body = ByteSlice(rig.payload(count))
        let records = rig.cipher.seal([body], context: "batch 1")
        let sealed = ByteSlice(records.reduce([]) { $0 + $1.array })
        #expect(sealed.count == rig.cipher.sealedByteCount(count))
        #expect(rig.cipher.open(sealed, context: "batch 1") == body)
        #expect(rig.cipher.open(sealed, context: "batch 2") == nil)
        let lastCount = records.last?.count ?? 0
        #expect(rig.cipher.open(sealed[0..<sealed.count - lastCount], context: "batch 1") == nil)
    }
}
