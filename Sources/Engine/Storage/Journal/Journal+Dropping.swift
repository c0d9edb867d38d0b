public import MartletEnvironment
public import MartletModel

/// A group to remove from the journal.
public struct DroppedGroup: Sendable, Equatable {
    public var group: GroupID

    /// The replica-set change that removed the group from this node; a later one may add it back.
    public var change: UInt64

    public init(_ group: GroupID, in change: UInt64 = .max) {
        self.group = group
        self.change = change
    }
}

extension Journal {
    /// Removes groups that were deleted or moved, so that their entries no longer pin files.
    ///
    /// Files are released oldest first, so part of a group's log can outlive the rest. A tombstone
    /// marker is therefore written first, with one sync for all groups. After a restart the caller
    /// sees `RecoveredGroup.isDropped` and must drop the group again.
    ///
    /// Returns true once the drop is durable, or false if the disk is full and the caller must
    /// retry.
    public func drop(_ groups: [DroppedGroup]) throws(StorageError) -> Bool {
        try checkAlive()
        var batch = JournalBatch()
        for dropping in groups where !lastBatches.isDropped(dropping.group) {
            let group = dropping.group
            guard holdsEntries(of: group) || lastMarkers[group] != nil || lastStates[group] != nil
            else { continue }
            batch.markers.append(SnapshotMarker(ofDropped: group, in: dropping.change))
        }
        if !batch.markers.isEmpty {
            do throws(StorageError) {
                try append(batch)
            } catch .full {
                return false
            }
            try sync()
            for marker in batch.markers { lastBatches.markDropped(marker.group) }
        }
        for dropping in groups {
            // The seals of older versions link deleted groups long after their tombstones have gone.
            if dropping.change == .max { lastBatches.markDropped(dropping.group) }
            lastStates[dropping.group] = nil
            damagedGroups.remove(dropping.group)
            released[dropping.group] = LogIndex(.max)
        }
        try dropFiles()
        forgetDropped(among: Set(groups.map(\.group)))
        return true
    }

    /// Stops repeating the tombstones of those `groups` that no longer have entries in any file.
    func forgetDropped(among groups: Set<GroupID>) {
        for group in groups.sorted() where !holdsEntries(of: group) {
            lastMarkers[group] = nil
            released[group] = nil
        }
    }

    /// Forgets the dropped groups that only retired files mentioned, as a restart would.
    func forgetUnmentionedGroups() {
        guard let oldest = files.first?.stretches.first?.firstBatch else { return }
        for group in lastBatches.removeDropped(before: oldest) {
            (lastStates[group], lastMarkers[group], released[group]) = (nil, nil, nil)
            disorderedGroups.remove(group)
        }
    }

    /// Writes a reset marker for each dropped group that `batch` recreates, voiding its old records.
    func beginAnew(groupsIn batch: JournalBatch) throws(StorageError) {
        for state in batch.states where lastBatches.isDropped(state.group) {
            try reset(state.group)
        }
        for marker in batch.markers where lastBatches.isDropped(marker.group) {
            try reset(marker.group)
        }
    }

    private func reset(_ group: GroupID) throws(StorageError) {
        var beginning = JournalBatch()
        beginning.markers = [SnapshotMarker(ofReturned: group)]
        try writeRolling(RecordCodec.encode(beginning))
        lastBatches.markReturned(group)
        lastMarkers[group] = SnapshotMarker(ofReturned: group)
        released[group] = nil
        for fileIndex in files.indices { files[fileIndex].lastIndexes[group] = nil }
    }

    private func holdsEntries(of group: GroupID) -> Bool {
        files.reversed().contains { $0.lastIndexes[group] != nil }
    }
}

extension SnapshotMarker {
    /// The index of a tombstone marker, which is above every valid log index.
    static let indexOfDropped = LogIndex(.max - 1)

    /// Creates a tombstone marker, which stores the replica-set change in its term field.
    init(ofDropped group: GroupID, in change: UInt64) {
        self.init(group: group, index: Self.indexOfDropped, term: Term(change), replacesLog: true)
    }

    /// Creates the marker at index zero that cancels a tombstone.
    init(ofReturned group: GroupID) {
        self.init(group: group, index: .zero, term: .zero, replacesLog: true)
    }
}

extension RecoveredGroup {
    /// Whether the group was dropped, in which case its snapshots are obsolete and may be missing.
    public var isDropped: Bool { marker?.index == SnapshotMarker.indexOfDropped }

    /// The replica-set change that dropped the group, or nil if it was not dropped.
    public var changeOfDrop: UInt64? { isDropped ? marker?.term.number : nil }
}

extension SnapshotStore {
    /// Returns the groups that have a directory in this store, in ascending order.
    public func groups() throws(StorageError) -> [GroupID] {
        let names = try attempt { (disk) throws(DiskError) in try disk.list(directory) }
        return names.compactMap { UInt64($0).map { GroupID($0) } }.sorted()
    }

    /// Deletes the snapshot files of a dropped group.
    ///
    /// The deletion is not synced; the next start removes any files that survive a crash.
    public func drop(_ group: GroupID) throws(StorageError) {
        let folder = folder(of: group)
        slottedFiles[group] = nil
        rollbacks[group] = nil
        publications[group] = nil
        torn.remove(group)
        overwritten.remove(group)
        replacing.remove(group)
        try attempt { (disk) throws(DiskError) in
            for name in try disk.list(folder) { try disk.delete("\(folder)/\(name)") }
        }
    }
}
