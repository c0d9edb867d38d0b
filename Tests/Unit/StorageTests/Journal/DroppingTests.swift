import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage
import Testing

/// Groups that are no more.
@Suite struct DroppingTests {
    private let disk = MemoryDisk()

    private func open() throws -> (journal: Journal<MemoryDisk>, recovered: [RecoveredGroup]) {
        try Journal.open(on: disk, in: "journal", settings: small())
    }

    private func recovered() throws -> [RecoveredGroup] {
        disk.crash()
        return try open().recovered
    }

    /// What a start finds of a group's log.
    private func entries(of group: UInt64) throws -> [JournalEntry] {
        try recovered().first { $0.group == GroupID(group) }?.entries ?? []
    }

    @Test func aDroppedGroupKeepsNoFile() throws {
        let journal = try open().journal
        try journal.write(batch(entry(2, 1)))
        for index: UInt64 in 1...200 { try journal.write(batch(entry(1, index))) }
        try journal.write(mark(1, 200))
        try journal.release(GroupID(1), upTo: LogIndex(200))
        #expect(journal.oldestPinning == [GroupID(2)])
        #expect(try journal.drop([DroppedGroup(GroupID(2))]))
        #expect(journal.fileCount <= 2)
        #expect(try entries(of: 2).isEmpty)
    }

    /// The group needs no tombstone, so no append reports the earlier failure.
    @Test func aFailedJournalDropsNothing() throws {
        let journal = try open().journal
        disk.failsNextSync = true
        try? journal.write(batch(entry(1, 1)))
        #expect(throws: StorageError.self) { try journal.drop([DroppedGroup(GroupID(2))]) }
    }

    @Test func aGroupOfWhichOnlyTheEndIsLeftMeansNothing() throws {
        let journal = try open().journal
        for index: UInt64 in 1...200 { try journal.write(batch(entry(2, index))) }
        try journal.write(batch(entry(1, 1)))
        #expect(try journal.drop([DroppedGroup(GroupID(2))]))
        let groups = try recovered()
        #expect(groups.first { $0.group == GroupID(1) }?.entries == [entry(1, 1)])
        #expect(groups.first { $0.group == GroupID(2) }?.entries.isEmpty ?? true)
    }

    @Test func aGroupMayBeDroppedAgainByTheNextStart() throws {
        let journal = try open().journal
        for index: UInt64 in 1...200 { try journal.write(batch(entry(2, index))) }
        #expect(try journal.drop([DroppedGroup(GroupID(2))]))
        disk.crash()
        let again = try open().journal
        #expect(try again.drop([DroppedGroup(GroupID(2))]))
        for index: UInt64 in 1...200 { try again.write(batch(entry(1, index))) }
        try again.write(mark(1, 200))
        try again.release(GroupID(1), upTo: LogIndex(200))
        #expect(again.fileCount <= 2)
        #expect(try entries(of: 2).isEmpty)
    }

    /// Its snapshots may be gone by then, so its mark must not be taken for theirs.
    @Test(arguments: [false, true]) func aStartKnowsThatAGroupWasDropped(isRolled: Bool) throws {
        let journal = try open().journal
        try journal.write(batch(entry(2, 1)))
        try journal.write(mark(2, 1))
        // A file whose head has the mark alone.
        if isRolled {
            for index: UInt64 in 1...60 { try journal.write(batch(entry(1, index))) }
            try journal.write(mark(1, 40))
            try journal.release(GroupID(2), upTo: LogIndex(1))
            try journal.release(GroupID(1), upTo: LogIndex(40))
        }
        #expect(try journal.drop([DroppedGroup(GroupID(2))]))
        let group = try #require(try recovered().first { $0.group == GroupID(2) })
        #expect(group.isDropped)
        #expect(group.entries.isEmpty)
    }

    /// Its replicas may come back to this node; what they had here before is not theirs.
    @Test(arguments: [false, true], [false, true])
    func aGroupThatIsHereAgainBeginsAnew(isRestarted: Bool, isCut: Bool) throws {
        var journal = try open().journal
        for index: UInt64 in 1...50 { try journal.write(batch(entry(2, index))) }
        #expect(try journal.drop([DroppedGroup(GroupID(2), in: 3)]))
        if isRestarted {
            disk.crash()
            let found = try open()
            #expect(found.recovered.first { $0.group == GroupID(2) }?.changeOfDrop == 3)
            journal = found.journal
        }
        var beginning = batch(entry(2, 1, term: 9))
        beginning.states = [
            JournalGroupState(
                group: GroupID(2),
                state: JournalState(term: Term(9), votedFor: 0, commitIndex: .zero)
            )
        ]
        if isCut {
            beginning.truncations = [
                JournalTruncation(group: GroupID(2), index: .zero, term: .zero)
            ]
        }
        try journal.write(beginning)
        // So many that the file in which it began anew is not the last.
        for index: UInt64 in 2...200 { try journal.write(batch(entry(2, index, term: 9))) }
        let group = try #require(try recovered().first { $0.group == GroupID(2) })
        #expect(!group.isDropped)
        #expect(group.entries.count == 200)
        #expect(group.entries.allSatisfy { $0.term == Term(9) })
        #expect(group.state?.term == Term(9))
    }

    @Test(arguments: [false, true], [false, true])
    func aGroupWithoutEntriesIsDroppedAndCanReturn(hasSnapshot: Bool, returns: Bool) throws {
        func vote(in term: UInt64) -> JournalBatch {
            var batch = JournalBatch()
            let state = JournalState(term: Term(term), votedFor: 1, commitIndex: .zero)
            batch.states = [JournalGroupState(group: GroupID(2), state: state)]
            return batch
        }
        let journal = try open().journal
        try journal.write(vote(in: 2))
        if hasSnapshot { try journal.write(mark(2, 5)) }
        #expect(try journal.drop([DroppedGroup(GroupID(2), in: 3)]))
        if returns {
            try journal.write(vote(in: 9))
            try journal.write(mark(2, 7))
        }
        let group = try #require(try recovered().first { $0.group == GroupID(2) })
        #expect(returns ? !group.isDropped && group.state?.term == Term(9) : group.isDropped)
    }

    @Test func aFullDiskDoesNotKnowIt() throws {
        let journal = try open().journal
        try journal.write(batch(entry(2, 1)))
        disk.capacity = 0
        var index: UInt64 = 2
        while (try? journal.append(batch(entry(2, index)))) != nil { index += 1 }
        let isKnown = try journal.drop([DroppedGroup(GroupID(2))])
        #expect(!isKnown)
        disk.capacity = .max
        #expect(try journal.drop([DroppedGroup(GroupID(2))]))
        #expect(try recovered().first { $0.group == GroupID(2) }?.isDropped == true)
    }

    @Test func itsSnapshotsAreDeleted() throws {
        let store = try SnapshotStore(on: disk, in: "groups", settings: small())
        let writer = store.begin(
            group: GroupID(1024),
            index: LogIndex(7),
            term: Term(1),
            metadata: .empty
        )
        try writer.finish()
        #expect(try store.groups() == [GroupID(1024)])
        try store.drop(GroupID(1024))
        #expect(try store.latest(of: GroupID(1024)) == nil)
    }
}
