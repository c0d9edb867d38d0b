import MartletModel
import MartletStorage
import Testing

@testable import MartletSimulation

/// Snapshots of three groups that are saved together while any call may find no space.
@Suite struct SnapshotRollbackTests {
    private typealias Store = SnapshotStore<EncryptedDisk<SimulatedDisk>>

    private let groups = [GroupID(1), GroupID(2), GroupID(3)]

    @Test(arguments: [false, true], [false, true])
    func aStartDoesNotLoadAFailedSnapshot(isEncrypted: Bool, startsFiles: Bool) throws {
        var postponedCount = 0
        for seed in UInt64(0)..<40 {
            let rig = Rig(seed: seed)
            let store = try open(rig, isEncrypted: isEncrypted)
            try #require(save(1, in: store))
            if startsFiles { groups.forEach(store.replaceFiles) }
            rig.raw.faults.fullPermille = 150
            let expected = LogIndex(save(2, in: store) ? 2 : 1)
            rig.raw.faults.fullPermille = 0
            #expect(!store.isInDoubt)
            for group in groups where store.mayLoadDiscardedSnapshot(of: group) {
                postponedCount += 1
                try store.completeRollback(of: group)
            }
            rig.crash()
            let restarted = try open(rig, isEncrypted: isEncrypted)
            for group in groups {
                #expect(try restarted.latest(of: group)?.index == expected, "seed \(seed)")
            }
        }
        #expect(postponedCount > 0)
    }

    private func open(_ rig: Rig, isEncrypted: Bool) throws -> Store {
        let cipher = isEncrypted ? rig.cipher : nil
        let disk = EncryptedDisk(rig.raw, cipher: cipher, journalFolder: "journal")
        return try Store(on: disk, in: "groups", settings: JournalSettings())
    }

    private func save(_ index: UInt64, in store: Store) -> Bool {
        let writers = groups.map {
            store.begin(
                group: $0,
                index: LogIndex(index),
                term: Term(1),
                metadata: "",
                isRedundant: true
            )
        }
        defer { for writer in writers { writer.abandon() } }
        return (try? SnapshotWriter.finish(writers)) != nil
    }
}
