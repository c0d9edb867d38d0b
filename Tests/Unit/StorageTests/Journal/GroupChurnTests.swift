import MartletCheckers
import MartletModel
import Testing

@testable import MartletStorage

/// Storage keeps nothing of groups that were dropped long ago.
@Suite struct GroupChurnTests {
    private let disk = MemoryDisk()

    private func open() throws -> (journal: Journal<MemoryDisk>, recovered: [RecoveredGroup]) {
        var settings = small()
        settings.isRepairable = true
        return try Journal.open(on: disk, in: "journal", settings: settings)
    }

    private func churn(_ groups: Range<UInt64>, in journal: Journal<MemoryDisk>) throws {
        for group in groups {
            try journal.write(state(group, term: 1))
            if group.isMultiple(of: 2) { try journal.write(batch(entry(group, 1))) }
            #expect(try journal.drop([DroppedGroup(GroupID(group), in: 3)]))
            try journal.seal()
        }
    }

    @Test func theJournalForgetsAGroupWithTheLastFileThatMentionsIt() throws {
        let journal = try open().journal
        try journal.write(state(1, term: 1))
        try churn(100..<1_200, in: journal)
        #expect(journal.lastBatches.census == [GroupID(1)])
        #expect(journal.lastStates.count == 1)
        let counts = [
            journal.lastBatches.droppedCount, journal.lastMarkers.count, journal.released.count,
        ]
        #expect(counts.allSatisfy { $0 < 30 })
        #expect(try open().recovered.count < 30)
    }

    @Test(arguments: 0..<40 as Range<UInt64>)
    func aGroupCanReturnBeforeAndAfterItIsForgotten(laterGroups: UInt64) throws {
        let journal = try open().journal
        try churn(100..<101 + laterGroups, in: journal)
        try journal.write(state(100, term: 9))
        try journal.write(batch(entry(100, 1, term: 9)))
        #expect(journal.lastBatches.census == [GroupID(100)])
        disk.crash()
        let group = try #require(try open().recovered.first { $0.group == GroupID(100) })
        #expect(!group.isDropped && !group.isDamaged)
        #expect(group.state?.term == Term(9) && group.entries == [entry(100, 1, term: 9)])
    }

    @Test func theSnapshotStoreForgetsAGroupButRepeatsNoPublication() throws {
        let store = try SnapshotStore(on: disk, in: "groups", settings: small())
        let group = GroupID(1024)
        var numbers: Set<UInt64?> = []
        for _ in 0..<2 {
            try store.begin(group: group, index: LogIndex(7), term: Term(1), metadata: .empty)
                .finish()
            numbers.insert(store.publications[group])
            try store.drop(group)
            #expect(store.publications.isEmpty)
        }
        #expect(numbers.count == 2)
    }
}
