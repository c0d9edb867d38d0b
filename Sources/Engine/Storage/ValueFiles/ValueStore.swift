public import MartletEnvironment
internal import MartletKeyspace
public import MartletModel

/// Creates and deletes the value files of a shard's keyspaces, on the thread that saves snapshots.
///
/// A file is durable before a snapshot lists it, and stays while a start could load such a snapshot.
public final class ValueStore<Storage: Disk> {
    private struct Pin {
        /// The file's `ValueFile`, or its `ValueFileOutput`.
        weak var holder: AnyObject?
    }

    private struct Group {
        /// The newest snapshot that is known to be durable.
        var saved: (index: LogIndex, manifest: ValueManifest)?

        /// The files of the snapshots that have failed since, which may still have reached the disk.
        var doubtful: Set<UInt64> = []

        var pins: [UInt64: Pin] = [:]
        var hasFolder = false
    }

    let disk: Storage
    let directory: String
    let settings: ValueFileSettings
    private var groups: [GroupID: Group] = [:]

    /// Shared by all groups, so that a replica that is dropped and added again repeats no number.
    private(set) var nextNumber: UInt64 = 1

    /// What each group's last flush made of a manifest, until a snapshot is saved.
    var unsaved: [GroupID: (base: ValueManifest, result: ValueManifest)] = [:]

    /// `directory` holds the folders of a shard's groups.
    public init(
        on disk: Storage,
        in directory: String,
        settings: ValueFileSettings = ValueFileSettings()
    ) {
        self.disk = disk
        self.directory = directory
        self.settings = settings
    }

    public func folder(of group: GroupID) -> ValueFolder { ValueFolder(in: directory, of: group) }

    /// The manifest of the group's newest snapshot; nil if that does not use value files.
    public func manifest(of group: GroupID) -> ValueManifest? { groups[group]?.saved?.manifest }

    /// The numbers of all files in the group's folder, ascending, whether or not they are complete.
    public func numbers(of group: GroupID) throws(StorageError) -> [UInt64] {
        try folder(of: group).numbers(on: disk)
    }

    /// Creates an empty file with a new number.
    public func create(in group: GroupID) throws(StorageError) -> ValueFileOutput<Storage> {
        let folder = folder(of: group)
        if groups[group]?.hasFolder != true {
            try disk.attempt { (disk) throws(DiskError) in try disk.makeDirectory(folder.path) }
            nextNumber = max(nextNumber, (try numbers(of: group).last ?? 0) + 1)
            groups[group, default: Group()].hasFolder = true
        }
        defer { nextNumber += 1 }
        let output = try ValueFileOutput(nextNumber, in: folder, on: disk)
        groups[group]?.pins[output.number] = Pin(holder: output)
        return output
    }

    /// Reads a file's directory, which must have `checksum` if that is given; no block is verified.
    public func open(
        _ number: UInt64,
        of group: GroupID,
        checksum: UInt32? = nil
    ) throws(StorageError) -> ValueFile {
        let file = try ValueFileInput(folder(of: group).path(of: number), on: disk)
            .describe(number: number, checksum: checksum)
        if let known = groups[group]?.pins[number]?.holder as? ValueFile, known == file {
            return known
        }
        track(file, of: group)
        return file
    }

    /// Writes a durable file with the versions that `fill` appends; an error leaves none.
    func write(
        in group: GroupID,
        layout: ValueLayout,
        _ fill: (inout ValueFileWriter<Storage>) throws(StorageError) -> Void
    ) throws(StorageError) -> ValueManifest.Entry {
        let output = try create(in: group)
        var writer = ValueFileWriter(to: output, layout: layout, settings: settings)
        do throws(StorageError) {
            try fill(&writer)
            let entry = try writer.finish()
            track(entry.file, of: group)
            return entry
        } catch {
            output.abandon()
            groups[group]?.pins[output.number] = nil
            throw error
        }
    }

    /// Deletes the files that `body` has written if it throws.
    func deletingOnFailure<Value>(
        in group: GroupID,
        _ body: () throws(StorageError) -> Value
    ) throws(StorageError) -> Value {
        let first = nextNumber
        do throws(StorageError) {
            return try body()
        } catch {
            let written = groups[group]?.pins.keys.filter { $0 >= first } ?? []
            try? delete(written.sorted(), of: group)
            throw error
        }
    }

    /// Takes note of files that another store has opened, such as the one of a start.
    func track(_ manifest: ValueManifest, of group: GroupID) {
        nextNumber = max(nextNumber, manifest.nextNumber)
        for file in manifest.files { track(file, of: group) }
    }

    private func track(_ file: ValueFile, of group: GroupID) {
        nextNumber = max(nextNumber, file.number + 1)
        groups[group, default: Group()].pins[file.number] = Pin(holder: file)
    }

    /// Records a durable snapshot, whether it was saved, received or found by a start.
    public func didSave(_ manifest: ValueManifest, of group: GroupID, at index: LogIndex) {
        guard !manifest.histories.isEmpty || groups[group] != nil else { return }
        track(manifest, of: group)
        unsaved[group] = nil
        guard index >= groups[group]?.saved?.index ?? .zero else {
            return mayHaveSaved(manifest, of: group)
        }
        groups[group, default: Group()].saved = (index, manifest)
        groups[group]?.doubtful = []
    }

    /// Keeps the files of a failed snapshot until another one succeeds.
    public func mayHaveSaved(_ manifest: ValueManifest, of group: GroupID) {
        for file in manifest.files { groups[group, default: Group()].doubtful.insert(file.number) }
    }

    /// Deletes what the last flush wrote for a failed snapshot, unless a start could load that.
    ///
    /// Either way the next flush cleans nothing, as the copies may have taken the snapshot's space.
    public func discardFlush(of group: GroupID) throws(StorageError) {
        guard let (base, result) = unsaved[group], groups[group]?.doubtful.isEmpty ?? true else {
            return
        }
        unsaved[group] = (base, base)
        let kept = Set(base.files.map(\.number))
        try delete(result.files.map(\.number).filter { !kept.contains($0) }, of: group)
    }

    /// Deletes the files that are neither listed nor pinned: what crashes and failures have left.
    ///
    /// The caller must know that no newer snapshot was lost.
    public func deleteOrphans(of group: GroupID, below end: UInt64 = .max) throws(StorageError) {
        let orphans = try numbers(of: group)
            .filter { $0 < end && groups[group]?.pins[$0]?.holder == nil }
        try delete(orphans, of: group)
    }

    /// Durably deletes files, pinned or not, except those that a start or a repair may need.
    public func delete(_ numbers: [UInt64], of group: GroupID) throws(StorageError) {
        guard !numbers.isEmpty else { return }
        let needed = (groups[group]?.doubtful ?? [])
            .union(manifest(of: group)?.files.map(\.number) ?? [])
        let folder = folder(of: group)
        let incomplete = manifest(of: group)?.entries.filter { !$0.missing.isEmpty } ?? []
        let reader = ValueReader(on: disk, in: directory)
        var isChanged = false
        for number in numbers where !needed.contains(number) {
            groups[group]?.pins[number] = nil
            if incomplete.contains(where: { reader.mayComplete($0, from: number, of: group) }) {
                continue
            }
            try disk.attempt { (disk) throws(DiskError) in
                do throws(DiskError) {
                    try disk.delete(folder.path(of: number))
                    isChanged = true
                } catch .notFound {
                    // It was deleted as an orphan, or with its group.
                }
            }
        }
        guard isChanged else { return }
        try disk.attempt { (disk) throws(DiskError) in try disk.syncDirectory(folder.path) }
    }

    /// Deletes all of a group's files, once the deletion of its snapshots is durable.
    public func drop(_ group: GroupID) throws(StorageError) {
        (groups[group], unsaved[group]) = (nil, nil)
        try delete(try numbers(of: group), of: group)
        try disk.attempt { (disk) throws(DiskError) in
            try disk.deleteDirectoryIfEmpty(folder(of: group).path)
            try disk.deleteDirectoryIfEmpty("\(directory)/\(group)")
        }
    }
}
