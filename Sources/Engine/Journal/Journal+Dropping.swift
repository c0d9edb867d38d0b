public import MartletEnvironment
public import MartletModel

/// A group that the journal is to forget.
public struct DroppedGroup: Sendable, Equatable {
    public var group: GroupID

    /// The change of its replicas in which the group left this node; after a later one it may be here
    /// again.
    public var change: UInt64

    public init(_ group: GroupID, in change: UInt64 = .max) {
        self.group = group
        self.change = change
    }
}

extension Journal {
    /// The groups are no more, or no longer here: their entries keep no file, and new files do not repeat
    /// their state.
    ///
    /// Files go in the order of their age, so a group's first entries may go before its last. A
    /// mark behind all indexes that replaces its log says first that what is found of it then means
    /// nothing: whoever opens the journal finds `isDropped`, and drops the group again. Returns whether
    /// the disk knows it now; if it is full it does not, and the groups are to be dropped again later.
    /// One sync is for all of them: a topic may have thousands of partitions.
    public func drop(_ groups: [DroppedGroup]) throws(StorageError) -> Bool {
        var batch = JournalBatch()
        for dropping in groups {
            let group = dropping.group
            lastStates[group] = nil
            damagedGroups.remove(group)
            guard !dropped.contains(group), holdsEntries(of: group) || lastMarks[group] != nil
            else {
                continue
            }
            batch.marks.append(JournalMark(ofDropped: group, in: dropping.change))
        }
        if !batch.marks.isEmpty {
            do throws(StorageError) {
                try append(batch)
            } catch .full {
                return false
            }
            try sync()
            dropped.formUnion(batch.marks.map(\.group))
        }
        for dropping in groups { released[dropping.group] = LogIndex(.max) }
        try dropFiles()
        forgetDropped(among: Set(groups.map(\.group)))
        return true
    }

    /// Dropped groups of which nothing is left need no mark any longer.
    func forgetDropped(among groups: Set<GroupID>) {
        for group in groups.sorted() where !holdsEntries(of: group) {
            dropped.remove(group)
            lastMarks[group] = nil
            released[group] = nil
        }
    }

    /// A dropped group of which something is written is here again: nothing from before is its own.
    func beginAnew(groupsIn batch: JournalBatch) throws(StorageError) {
        let written = batch.states.map(\.group) + batch.marks.map(\.group)
        for group in Set(written).intersection(dropped).sorted() {
            var beginning = JournalBatch()
            beginning.marks = [JournalMark(ofReturned: group)]
            try write(whole: RecordCodec.encode(beginning))
            dropped.remove(group)
            lastMarks[group] = JournalMark(ofReturned: group)
            released[group] = nil
            for place in files.indices { files[place].lastIndexes[group] = nil }
        }
    }

    private func holdsEntries(of group: GroupID) -> Bool {
        files.reversed().contains { $0.lastIndexes[group] != nil }
    }
}

extension JournalMark {
    /// Behind every index that a log can reach.
    static let indexOfDropped = LogIndex(.max - 1)

    /// The change of replicas stands where a snapshot's mark has its term.
    init(ofDropped group: GroupID, in change: UInt64) {
        self.init(group: group, index: Self.indexOfDropped, term: Term(change), replacesLog: true)
    }

    /// A mark before every index, which follows that of a drop.
    init(ofReturned group: GroupID) {
        self.init(group: group, index: .zero, term: .zero, replacesLog: true)
    }
}

extension RecoveredGroup {
    /// Whether the group was dropped: its snapshots mean nothing, and may be gone.
    public var isDropped: Bool { mark?.index == JournalMark.indexOfDropped }

    /// In which change of its replicas; nil if it was not dropped.
    public var changeOfDrop: UInt64? { isDropped ? mark?.term.number : nil }
}

extension SnapshotStore {
    /// The groups that have files here, whether whole or not.
    public func groups() throws(StorageError) -> [GroupID] {
        let names = try attempt { (disk) throws(DiskError) in try disk.list(directory) }
        return names.compactMap { UInt64($0).map { GroupID($0) } }.sorted()
    }

    /// Deletes the files of a group that is no more.
    ///
    /// Whatever a crash leaves of them is dropped anew by the next start.
    public func drop(_ group: GroupID) throws(StorageError) {
        let folder = folder(of: group)
        slottedFiles[group] = nil
        torn.remove(group)
        try attempt { (disk) throws(DiskError) in
            for name in try disk.list(folder) { try disk.delete("\(folder)/\(name)") }
        }
    }
}
