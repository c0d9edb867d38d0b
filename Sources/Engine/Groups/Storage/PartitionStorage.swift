internal import MartletEnvironment
internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// The segments of a shard's partitions, on the thread that writes their snapshots.
///
/// What a partition has in segments its snapshot only names; so the order is: records to segments,
/// synced; the snapshot that names them, durable; then what it names no longer goes.
final class PartitionStorage<Storage: Disk> {
    private let disk: Storage
    private let directory: String
    private let settings: SegmentSettings

    /// Those that were written to since the start.
    private var segments: [GroupID: Segments<Storage>] = [:]

    /// Those of them that keep their file open, and the same in the order in which they began to.
    private var awake: Set<GroupID> = []
    private var awakeInOrder: [GroupID] = []
    private var eraser = SegmentEraser()

    init(
        on disk: Storage,
        in directory: String,
        settings: SegmentSettings = SegmentSettings()
    ) {
        self.disk = disk
        self.directory = directory
        self.settings = settings
    }

    /// Writes what the copies have in memory and no segment has; durable only after `sync`.
    ///
    /// Folders come first, with one sync for all: the partitions of a new topic have none.
    func write(
        _ replicas: [(group: GroupID, replica: PartitionReplica)]
    ) throws(StorageError) {
        let beginning = replicas.filter { open($0.group, $0.replica.segments).endOffset == nil }
        try onDisk { (disk) throws(DiskError) in
            try disk.makeDirectories(beginning.map { folder($0.group) })
        }
        for (group, replica) in replicas {
            let segments = open(group, replica.segments)
            segments.isWorthCaching = replica.isWorthCaching
            segments.rollPolicy = replica.rollPolicy
            segments.origins = replica.origins
            try segments.write(replica.partition, whole: replica.isWrittenWhole)
        }
    }

    /// Writes a piece of the segments anew, once all of the copy is durable.
    func compact(_ partition: Partition, of group: GroupID) throws(StorageError) {
        _ = try segments[group]?
            .compact(partition, byteCount: settings.bytesCompactedAtOnce)
    }

    /// Rewrites a damaged segment, once all of the copy is durable.
    ///
    /// A repair that fails for lack of space or of a copy leaves the segment as it is, and the shard
    /// tries again. The snapshot must not fail with it, because it frees memory and journal files.
    func repair(_ repair: SegmentRepair, of group: GroupID) throws(StorageError) {
        do throws(StorageError) {
            try segments[group]?.repair(repair)
        } catch .full {
            return
        } catch .damaged {
            return
        }
    }

    /// See `ErasureJob.groups`.
    func beginErasureStep(active: [GroupID], beginning: [GroupID]) {
        eraser.beginStep(
            active: active,
            beginning: beginning,
            byteCount: settings.bytesCompactedAtOnce
        )
    }

    /// Rewrites segments without their deleted records if an erasure asks for it; a snapshot must follow.
    func erase(_ replica: PartitionReplica, of group: GroupID) throws(StorageError) {
        guard let segments = segments[group] else { return }
        try eraser.advance(replica, of: group, in: segments)
        if !awake.contains(group) { try segments.rest() }
    }

    func erasureProgress(of group: GroupID) throws(StorageError) -> ErasureProgress {
        try eraser.progress(of: group, in: segments[group])
    }

    /// Makes durable what was written of these groups.
    func sync(_ groups: [GroupID]) throws(StorageError) {
        let unsynced = groups.compactMap { segments[$0]?.unsynced }
        try onDisk { (disk) throws(DiskError) in
            try disk.sync(unsynced.compactMap(\.file), unsynced.compactMap(\.directory))
        }
        for group in groups { segments[group]?.noteSynced() }
        try keepAwake(groups)
    }

    /// Of segments that were written to since the start.
    func manifest(of group: GroupID) -> SegmentManifest? { segments[group]?.manifest }

    /// Reads a segment through; how many bytes that were, nil behind the last.
    func verify(
        _ number: Int,
        of group: GroupID,
        _ manifest: SegmentManifest
    ) throws(StorageError) -> Int? {
        try found(group, manifest).verify(number)
    }

    /// Returns the flawed segments of a snapshot that was loaded, and changes nothing.
    ///
    /// If the snapshot file `isTorn`, a newer snapshot may have replaced some of them, so a missing
    /// file throws `StorageError.damaged`.
    func check(
        _ group: GroupID,
        _ manifest: SegmentManifest,
        isTorn: Bool
    ) throws(StorageError) -> [SegmentState] {
        let found = found(group, manifest)
        let flawed = try found.findFlawed()
        for state in flawed where isTorn { try found.requireFile(of: state) }
        return flawed
    }

    /// Describes the group's segment files without a snapshot.
    func discover(_ group: GroupID) throws(StorageError) -> SegmentManifest {
        try found(group, SegmentManifest()).reader.discover()
    }

    /// Attributes damage to one of the group's segments; nil if it is in another file.
    func finding(_ damage: StorageError, in group: GroupID) -> ScrubFinding? {
        manifest(of: group).flatMap {
            SegmentFiles(in: directory, of: group).segment(of: damage, in: $0)
        }
        .map { .segment(group, $0.baseOffset, damage) }
    }

    private func found(_ group: GroupID, _ manifest: SegmentManifest) -> Segments<Storage> {
        Segments(on: disk, in: directory, of: group, settings: settings, resuming: manifest)
    }

    /// The snapshot with this manifest is durable, and readers go by it.
    func sweep(_ group: GroupID, behind manifest: SegmentManifest) throws(StorageError) {
        try segments[group]?.sweep(behind: manifest)
    }

    /// Somebody else is to write to the group's segments, or a snapshot has replaced them.
    func close(_ group: GroupID) throws(StorageError) {
        try segments.removeValue(forKey: group)?.rest()
        if awake.remove(group) != nil { awakeInOrder.removeAll { $0 == group } }
    }

    /// Deletes the files and bytes that the group's newest snapshot does not list.
    func settle(_ group: GroupID, on manifest: SegmentManifest) throws(StorageError) {
        try close(group)
        segments[group] = try Segments(
            on: disk,
            in: directory,
            of: group,
            settings: settings,
            manifest: manifest
        )
        let (files, listed) = (SegmentFiles(in: directory, of: group), manifest.segments)
        forgetReferences(of: [group], except: Set(listed.map(files.referencesPath)))
    }

    /// Follows a deletion of what a folder lists, which misses a `.refs` file that was lost or never created.
    ///
    /// Its claims would keep journal files from being freed and erased.
    private func forgetReferences(of groups: [GroupID], except kept: Set<String> = []) {
        let folders = Set(groups.map { Substring(folder($0)) })
        (disk as? any SplicingDisk)?.ledger?.removeOwners { path in
            let parent = path[..<(path.lastIndex(of: "/") ?? path.startIndex)]
            return folders.contains(parent) && !kept.contains(path)
        }
    }

    private func open(
        _ group: GroupID,
        _ manifest: SegmentManifest
    ) -> Segments<Storage> {
        if let found = segments[group] { return found }
        let opened = self.found(group, manifest)
        segments[group] = opened
        return opened
    }

    /// Of thousands of partitions only some have their file open.
    private func keepAwake(_ groups: [GroupID]) throws(StorageError) {
        for group in groups where awake.insert(group).inserted { awakeInOrder.append(group) }
        while awake.count > settings.filesOpenMax {
            let oldest = awakeInOrder.removeFirst()
            awake.remove(oldest)
            try segments[oldest]?.rest()
        }
    }
}

// Dropping. Segments whose snapshot is there must be, too; so a sign comes first that says that they
// need not, and a start that finds it goes on.
extension PartitionStorage {
    private static var signOfDropping: String { "dropped" }

    private func folder(_ group: GroupID) -> String {
        SegmentFiles(in: directory, of: group).folder
    }

    func isDropping(_ group: GroupID) throws(StorageError) -> Bool {
        try onDisk { (disk) throws(DiskError) in
            do throws(DiskError) {
                disk.close(try disk.open("\(folder(group))/\(Self.signOfDropping)", .read))
                return true
            } catch .notFound {
                return false
            }
        }
    }

    /// Deletes the groups' files and folders, snapshots among them, for good and with a few syncs for all.
    func drop(
        _ groups: [GroupID],
        with snapshots: SnapshotStore<Storage>
    ) throws(StorageError) {
        for group in groups { try close(group) }
        let signed = try sign(groups)
        for group in groups { try snapshots.drop(group) }
        try onDisk { (disk) throws(DiskError) in
            // No snapshot may come back when the sign is gone.
            try syncExisting(groups.map(snapshots.folder))
            for (group, names) in signed {
                for name in names where name != Self.signOfDropping {
                    try disk.delete("\(folder(group))/\(name)")
                }
                try disk.delete("\(folder(group))/\(Self.signOfDropping)")
            }
            // Nor may the sign, be it one that the process before has deleted: a start would take it for
            // that of a replica that has moved here since.
            try syncExisting(groups.map(folder))
            for group in groups {
                try disk.deleteDirectoryIfEmpty(snapshots.folder(of: group))
                try disk.deleteDirectoryIfEmpty(folder(group))
                try disk.deleteDirectoryIfEmpty("\(directory)/\(group)")
            }
        }
        forgetReferences(of: groups)
    }

    /// A group may have no segments; on a disk that filled up it may have those, and no folder of snapshots.
    private func syncExisting(_ folders: [String]) throws(DiskError) {
        do throws(DiskError) {
            try disk.sync([], folders)
        } catch .notFound(let missing) where folders.contains(missing) {
            try syncExisting(folders.filter { $0 != missing })
        }
    }

    /// Those of the groups that have segments, with the names of their files, one of which is the sign.
    private func sign(
        _ groups: [GroupID]
    ) throws(StorageError) -> [(group: GroupID, names: [String])] {
        try onDisk { (disk) throws(DiskError) in
            var signed: [(group: GroupID, names: [String])] = []
            var changed: [String] = []
            for group in groups {
                let folder = folder(group)
                var names = try disk.list(folder)
                guard let last = names.last else { continue }
                if !names.contains(Self.signOfDropping) {
                    // A new file may find no space.
                    try disk.rename("\(folder)/\(last)", to: "\(folder)/\(Self.signOfDropping)")
                    changed.append(folder)
                    names[names.count - 1] = Self.signOfDropping
                }
                signed.append((group, names))
            }
            try disk.sync([], changed)
            return signed
        }
    }

    private func onDisk<Value>(
        _ body: (Storage) throws(DiskError) -> Value
    ) throws(StorageError) -> Value {
        do throws(DiskError) {
            return try body(disk)
        } catch .full(let path) {
            throw .full(path: path)
        } catch {
            throw .failed(error)
        }
    }
}
