import MartletEnvironment
import MartletGroups
import MartletModel
import MartletStorage
import Testing

@testable import MartletSimulation

/// A process that dies, and not the machine, leaves in the cache what is not on the disk.
@Suite struct CacheTests {
    private func disk(seed: UInt64) -> SimulatedDisk {
        SimulatedDisk(random: SeededGenerator(seed: seed, subsystem: "test"))
    }

    private func batch(_ index: UInt64) -> JournalBatch {
        var batch = JournalBatch()
        batch.entries = [
            JournalEntry(
                group: GroupID(1),
                index: LogIndex(index),
                term: Term(1),
                kind: 0,
                payload: "entry"
            )
        ]
        return batch
    }

    private func recovered(_ disk: SimulatedDisk) throws -> [RecoveredGroup] {
        try Journal.open(on: disk, in: "journal", settings: JournalSettings()).recovered
    }

    @Test(arguments: UInt64(0)..<20)
    func whatRecoveryTellsStaysThoughTheCacheTookItForCleanAfterAFailedSync(seed: UInt64) throws {
        let disk = disk(seed: seed)
        let journal = try Journal.open(on: disk, in: "journal", settings: JournalSettings()).journal
        try journal.append(batch(1))
        try journal.sync()
        try journal.append(batch(2))
        disk.faults.syncFault = .seemsClean
        #expect(throws: StorageError.self) { try journal.sync() }
        disk.restart()
        let told = try recovered(disk)
        disk.losePower()
        #expect(try recovered(disk) == told)
    }

    /// With its name, or in the file of the one before.
    @Test(
        arguments: UInt64(0)..<20,
        [(point: FaultPoint.snapshotNamed, index: UInt64(1)), (.snapshotWritten, 2)]
    )
    func aSnapshotThatAStartHasSeenStays(
        seed: UInt64,
        death: (point: FaultPoint, index: UInt64)
    ) throws {
        let disk = disk(seed: seed)
        let settings = JournalSettings()
        func latest() throws -> UInt64? {
            let store = try SnapshotStore(on: disk, in: "groups", settings: settings)
            let found = try store.snapshots(of: GroupID(1)).first?.get()
            return found?.index.number
        }
        let store = try SnapshotStore(on: disk, in: "groups", settings: settings)
        for index in 1...death.index {
            let writer = store.begin(
                group: GroupID(1),
                index: LogIndex(index),
                term: Term(1),
                metadata: .empty
            )
            try writer.append("chunk")
            guard index == death.index else {
                try writer.finish()
                continue
            }
            disk.armed = ArmedFaultPoint(point: death.point, isAfter: true, losesPower: false)
            #expect(throws: StorageError.self) { try writer.finish() }
        }
        disk.restart()
        #expect(try latest() == death.index)
        disk.losePower()
        #expect(try latest() == death.index)
    }
}
