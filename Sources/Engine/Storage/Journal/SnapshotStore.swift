public import MartletEnvironment
public import MartletModel

// A snapshot file, little-endian:
//
//     head     MRTLSNAP · format: UInt32 · group, index, term: UInt64 · length of metadata: UInt32
//              · metadata · CRC-32C of all before: UInt32
//     chunk    length: UInt32 · CRC-32C of its bytes: UInt32 · bytes
//     foot     0xffffffff: UInt32 · chunks: UInt64 · CRC-32C of the chunks' CRCs: UInt32
//              · CRC-32C of the foot before: UInt32
//
// A file is written under a temporary name, synced and then renamed, so a published file is
// complete unless it was corrupted later. Chunks are verified when they are read. Small snapshots
// are appended to an existing file: see SnapshotStore+Slots.

/// The snapshots of all groups of a shard, owned by a single thread.
///
/// Invalid files throw `StorageError.damaged` or `.newerFormat`; I/O errors throw `.full` or
/// `.failed`.
public final class SnapshotStore<Storage: Disk> {
    public let disk: Storage
    public let directory: String
    let settings: JournalSettings

    /// The number of each group's latest publish attempt, from which a scan detects a replaced file.
    var publications: [GroupID: UInt64] = [:]

    /// Shared by all groups, so that one that is dropped and returns repeats no number.
    private var lastPublication: UInt64 = 0

    /// The file that takes each group's next small snapshot; only files created by this process.
    var slottedFiles: [GroupID: SlottedFile] = [:]

    /// The groups whose newest file has invalid data, possibly a torn write, after its last
    /// snapshot.
    ///
    /// Nothing may be deleted on the basis of that snapshot yet.
    public internal(set) var torn: Set<GroupID> = []

    /// Whether a snapshot has failed and could not be taken back, so that a start may load it.
    ///
    /// The node must then stop. A lack of space only postpones the rollback.
    public internal(set) var isInDoubt = false

    /// The rollbacks that are not durable yet.
    var rollbacks: [GroupID: SnapshotRollback] = [:]

    /// The groups whose failed snapshot has replaced one of the same index, and so has to stay.
    var overwritten: Set<GroupID> = []

    /// The groups that still have files from before `replaceFiles`.
    var replacing: Set<GroupID> = []

    /// Opens the store, deleting unfinished snapshots and syncing the others.
    public init(
        on disk: Storage,
        in directory: String,
        settings: JournalSettings
    ) throws(StorageError) {
        self.disk = disk
        self.directory = directory
        self.settings = settings
        try reopen()
    }

    /// Cleans up and syncs as a start does, so that every snapshot that can be found is durable.
    ///
    /// No snapshot may be in progress.
    public func reopen() throws(StorageError) {
        (slottedFiles, rollbacks, overwritten) = ([:], [:], [])
        var folders: [String] = []
        var slotted: [String] = []
        for group in try attempt({ (disk) throws(DiskError) in try disk.list(directory) }) {
            let folder = "\(directory)/\(group)/snapshots"
            let names = try attempt { (disk) throws(DiskError) in try disk.list(folder) }
            for name in names where name.hasSuffix(Self.temporarySuffix) {
                try attempt { (disk) throws(DiskError) in try disk.delete("\(folder)/\(name)") }
            }
            // After a process crash, the last rename or slot may exist only in the page cache. It
            // must be durable before the journal releases the entries that it covers.
            if !names.isEmpty { folders.append(folder) }
            if let last = names.last(where: { $0.hasSuffix(Self.suffix) }),
                SlottedFile.slotBytes(of: last) != nil
            {
                slotted.append("\(folder)/\(last)")
            }
        }
        // Sync the folders together, because there may be thousands.
        try attempt { (disk) throws(DiskError) in try disk.sync([], folders) }
        try sync(slotted)
    }

    private func sync(_ paths: [String]) throws(StorageError) {
        for start in stride(from: 0, to: paths.count, by: JournalLimits.snapshotFilesSyncedAtOnce) {
            var open: [FileID] = []
            defer { for file in open { disk.close(file) } }
            for path in paths[start...].prefix(JournalLimits.snapshotFilesSyncedAtOnce) {
                open.append(
                    try attempt { (disk) throws(DiskError) in try disk.open(path, .reopen) }
                )
            }
            try attempt { (disk) throws(DiskError) in try disk.sync(open, []) }
        }
    }

    static var suffix: String { ".snap" }
    static var temporarySuffix: String { ".tmp" }
    static var damagedSuffix: String { ".damaged" }

    /// Starts a snapshot; `metadata` must fit `JournalLimits.metadataBytesMax` and appears in its
    /// descriptor.
    ///
    /// A snapshot that `isRedundant` is stored twice if it fits a slot.
    public func begin(
        group: GroupID,
        index: LogIndex,
        term: Term,
        metadata: ByteSlice,
        isRedundant: Bool = false
    ) -> SnapshotWriter<Storage> {
        SnapshotWriter(
            self,
            SnapshotHead(group: group, index: index, term: term, metadata: metadata),
            isRedundant: isRedundant
        )
    }

    /// Starts receiving an encoded snapshot from a peer into a temporary file.
    public func receive(
        group: GroupID,
        index: LogIndex,
        term: Term
    ) throws(StorageError) -> SnapshotReceiver<Storage> {
        let head = SnapshotHead(group: group, index: index, term: term, metadata: .empty)
        try makeFolders(of: [group])
        return SnapshotReceiver(self, try temporaryFile(of: head, kind: "receiving"), head)
    }

    /// The newest snapshot of a group; nil if there is none.
    ///
    /// A corrupt header or footer throws `StorageError.damaged`. There is no fallback, because the
    /// journal may no longer reach back to an older snapshot; `snapshots(of:)` lists those.
    public func latest(of group: GroupID) throws(StorageError) -> SnapshotDescriptor? {
        let folder = folder(of: group)
        guard let name = try names(in: folder).last else { return nil }
        let (latest, isLast) = try newest(in: "\(folder)/\(name)")
        guard isLast || torn.contains(group) else {
            throw .damaged(
                path: latest.path,
                offset: latest.end,
                reason: "the newest snapshot is invalid"
            )
        }
        return latest
    }

    /// Returns the newest snapshot or the damage in each of a group's files, newest file first.
    public func snapshots(
        of group: GroupID
    ) throws(StorageError) -> [Result<SnapshotDescriptor, StorageError>] {
        let folder = folder(of: group)
        var found: [Result<SnapshotDescriptor, StorageError>] = []
        for name in try names(in: folder).reversed() {
            do throws(StorageError) {
                let (newest, isLast) = try newest(in: "\(folder)/\(name)")
                if !isLast, found.isEmpty { torn.insert(group) }
                found.append(.success(newest))
            } catch .damaged(let path, let offset, let reason) {
                let damage = StorageError.damaged(path: path, offset: offset, reason: reason)
                found.append(.failure(damage))
            }
        }
        return found
    }

    /// Returns the names of the published snapshot files in `folder`, oldest first.
    func names(in folder: String) throws(StorageError) -> [String] {
        try attempt { (disk) throws(DiskError) in try disk.list(folder) }
            .filter { $0.hasSuffix(Self.suffix) }
    }

    /// Returns up to `count` raw, unverified bytes of a snapshot, for sending to a peer.
    public func read(
        _ descriptor: SnapshotDescriptor,
        at offset: Int,
        count: Int
    ) throws(StorageError) -> ByteSlice {
        let (position, wanted) = (
            descriptor.start + offset, min(count, descriptor.byteCount - offset)
        )
        let bytes = try attempt { (disk) throws(DiskError) in
            let file = try disk.open(descriptor.path, .read)
            defer { disk.close(file) }
            return try disk.read(file, at: position, count: wanted)
        }
        // Otherwise the peer would be sent nothing, and request the same offset forever.
        guard !bytes.isEmpty || wanted <= 0 else {
            throw .damaged(path: descriptor.path, offset: position, reason: "the file is truncated")
        }
        return ByteSlice(bytes)
    }

    /// Verifies each chunk and passes it to `body` in order, then verifies the footer.
    public func contents(
        of descriptor: SnapshotDescriptor,
        _ body: (ByteSlice) -> Void
    ) throws(StorageError) {
        let file = try attempt { (disk) throws(DiskError) in
            try disk.open(descriptor.path, .read)
        }
        defer { disk.close(file) }
        var position = descriptor.start + descriptor.headByteCount
        var chunkCount: UInt64 = 0
        var checksums = CRC32C()
        while let (bytes, checksum) = try chunk(of: descriptor, file, at: position) {
            body(bytes)
            position += 8 + bytes.count
            chunkCount += 1
            checksums.add(SnapshotFoot.bytes(of: checksum))
        }
        let foot = SnapshotFoot(chunkCount: chunkCount, checksum: checksums.value)
        try check(foot, of: descriptor, file, at: position)
    }

    /// Returns the verified first chunk if its first byte is `kind`; otherwise reads only that
    /// byte.
    public func firstChunk(
        of descriptor: SnapshotDescriptor,
        beginningWith kind: UInt8
    ) throws(StorageError) -> ByteSlice? {
        let file = try attempt { (disk) throws(DiskError) in
            try disk.open(descriptor.path, .read)
        }
        defer { disk.close(file) }
        let start = descriptor.start + descriptor.headByteCount
        let first = try attempt { (disk) throws(DiskError) in
            try disk.read(file, at: start + 8, count: 1)
        }
        return first == [kind] ? try chunk(of: descriptor, file, at: start)?.0 : nil
    }

    /// Returns the verified chunk at `position` and its checksum, or nil at the footer.
    func chunk(
        of descriptor: SnapshotDescriptor,
        _ file: FileID,
        at position: Int
    ) throws(StorageError) -> (ByteSlice, UInt32)? {
        let head = ByteSlice(
            try attempt { (disk) throws(DiskError) in
                try disk.read(file, at: position, count: 8)
            }
        )
        var reader = ByteReader(head)
        guard let length = try? reader.integer(UInt32.self),
            let checksum = try? reader.integer(UInt32.self)
        else {
            throw .damaged(path: descriptor.path, offset: position, reason: "the file is truncated")
        }
        guard length != SnapshotFoot.sign else { return nil }
        guard length <= JournalLimits.chunkBytesMax else {
            throw .damaged(path: descriptor.path, offset: position, reason: "invalid chunk length")
        }
        let bytes = ByteSlice(
            try attempt { (disk) throws(DiskError) in
                try disk.read(file, at: position + 8, count: Int(length))
            }
        )
        guard bytes.count == Int(length), CRC32C.of(bytes) == checksum else {
            throw .damaged(
                path: descriptor.path,
                offset: position,
                reason: "chunk checksum mismatch"
            )
        }
        return (bytes, checksum)
    }

    /// Renames a damaged file so that it cannot outrank a snapshot that is saved later.
    public func setAside(_ path: String, of group: GroupID) throws(StorageError) {
        let folder = folder(of: group)
        slottedFiles[group] = nil
        torn.remove(group)
        try attempt { (disk) throws(DiskError) in
            try disk.rename(path, to: path + Self.damagedSuffix)
            try disk.syncDirectory(folder)
        }
    }

    /// Deletes the group's older and set-aside files.
    ///
    /// This does nothing for a later slot, because they were deleted when its file was started.
    public func removeOlder(than descriptor: SnapshotDescriptor) throws(StorageError) {
        guard descriptor.start == 0 else { return }
        let folder = folder(of: descriptor.group)
        let names = try attempt { (disk) throws(DiskError) in try disk.list(folder) }
        for name in names
        where name.hasSuffix(Self.damagedSuffix)
            || (name.hasSuffix(Self.suffix) && "\(folder)/\(name)" < descriptor.path)
        {
            try attempt { (disk) throws(DiskError) in try disk.delete("\(folder)/\(name)") }
        }
        replacing.remove(descriptor.group)
    }

    /// Makes the group's next snapshot start a new file, so that `removeOlder` deletes all earlier slots.
    public func replaceFiles(of group: GroupID) {
        slottedFiles[group] = nil
        replacing.insert(group)
    }

    public func hasFilesToReplace(of group: GroupID) -> Bool { replacing.contains(group) }

    /// Returns the group's snapshot directory, which is created with its first snapshot.
    public func folder(of group: GroupID) -> String { "\(directory)/\(group)/snapshots" }

    /// Describes an unslotted file, verifying its header and footer but not its chunks.
    func describe(_ path: String) throws(StorageError) -> SnapshotDescriptor {
        let (head, foot, size) = try ends(of: path)
        switch SnapshotHead.read(head) {
        case .head(let head):
            guard SnapshotFoot.isIntact(foot) else {
                throw .damaged(
                    path: path,
                    offset: max(0, size - SnapshotFoot.byteCount),
                    reason: "invalid snapshot footer"
                )
            }
            return SnapshotDescriptor(
                group: head.group,
                index: head.index,
                term: head.term,
                metadata: head.metadata,
                path: path,
                start: 0,
                byteCount: size,
                headByteCount: head.byteCount
            )
        case .newer(let format):
            throw .newerFormat(path: path, found: format, supported: SnapshotHead.format)
        case .none: throw .damaged(path: path, offset: 0, reason: "invalid snapshot header")
        }
    }

    private func ends(
        of path: String
    ) throws(StorageError) -> (head: ByteSlice, foot: ByteSlice, size: Int) {
        try attempt { (disk) throws(DiskError) in
            let file = try disk.open(path, .read)
            defer { disk.close(file) }
            let size = try disk.size(of: file)
            let length = SnapshotHead.byteCount(
                metadata: SnapshotHead.metadataByteCount(
                    ByteSlice(try disk.read(file, at: 0, count: SnapshotHead.fixedByteCount))
                )
            )
            let head = try disk.read(file, at: 0, count: length)
            let footStart = max(0, size - SnapshotFoot.byteCount)
            let foot = try disk.read(file, at: footStart, count: SnapshotFoot.byteCount)
            return (ByteSlice(head), ByteSlice(foot), size)
        }
    }

    /// Creates the groups' snapshot directories with one shared sync.
    func makeFolders(of groups: [GroupID]) throws(StorageError) {
        try attempt { (disk) throws(DiskError) in
            try disk.makeDirectories(groups.map { folder(of: $0) })
        }
    }

    /// Creates a temporary file in the group's existing folder; it is unslotted if `slotBytes` is
    /// nil.
    func temporaryFile(
        of head: SnapshotHead,
        kind: String,
        slotBytes: Int? = nil
    ) throws(StorageError) -> UnfinishedSnapshot {
        let folder = folder(of: head.group)
        try completeRollback(of: head.group)
        let path = "\(folder)/\(kind)-\(head.name)\(Self.temporarySuffix)"
        let id = try attempt { (disk) throws(DiskError) in
            do throws(DiskError) {
                try disk.delete(path)
            } catch .notFound {
                // No earlier attempt left a file.
            }
            return try disk.open(path, .create)
        }
        let name = SlottedFile.name(beginningWith: head, slotBytes: slotBytes)
        return UnfinishedSnapshot(
            group: head.group,
            id: id,
            path: path,
            target: "\(folder)/\(name)\(Self.suffix)",
            slotBytes: slotBytes
        )
    }

    /// Appends `slices`, syncing after every `JournalLimits.snapshotBytesBetweenSyncs` bytes.
    func write(_ slices: [ByteSlice], to file: inout UnfinishedSnapshot) throws(StorageError) {
        let (id, position) = (file.id, file.position)
        try attempt { (disk) throws(DiskError) in try disk.write(id, at: position, slices) }
        let count = slices.reduce(0) { $0 + $1.count }
        file.position += count
        file.unsyncedBytes += count
        guard file.unsyncedBytes >= JournalLimits.snapshotBytesBetweenSyncs else { return }
        try attempt { (disk) throws(DiskError) in try disk.sync(id) }
        file.unsyncedBytes = 0
    }

    /// Syncs, renames and closes the snapshots' files; after an error the caller must discard them.
    func publish(_ snapshots: [UnfinishedSnapshot]) throws(StorageError) {
        for snapshot in snapshots { try completeRollback(of: snapshot.group) }
        lastPublication += 1
        for snapshot in snapshots { publications[snapshot.group] = lastPublication }
        let named = snapshots.filter(\.isFirst)
        let replaces = try named.map { (snapshot) throws(StorageError) in
            try names(in: folder(of: snapshot.group)).contains { snapshot.target.hasSuffix($0) }
        }
        var renamedCount = 0
        do throws(StorageError) {
            try attempt { (disk) throws(DiskError) in
                try disk.sync(snapshots.map(\.id), [])
                for snapshot in named {
                    try disk.rename(snapshot.path, to: snapshot.target)
                    renamedCount += 1
                }
                try disk.sync([], named.map { folder(of: $0.group) })
            }
        } catch .failed(let error) {
            if renamedCount > 0 { isInDoubt = true }
            throw .failed(error)
        } catch {
            for (snapshot, hasReplaced) in zip(named.prefix(renamedCount), replaces) {
                if hasReplaced {
                    overwritten.insert(snapshot.group)
                } else {
                    rollbacks[snapshot.group] = .delete(path: snapshot.target)
                }
            }
            throw error
        }
        for snapshot in snapshots {
            disk.close(snapshot.id)
            slottedFiles[snapshot.group] = SlottedFile(behind: snapshot)
            torn.remove(snapshot.group)
            overwritten.remove(snapshot.group)
        }
    }

    func attempt<Value>(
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

/// The identity and location of a complete snapshot.
public struct SnapshotDescriptor: Sendable, Equatable {
    public var group: GroupID
    public var index: LogIndex
    public var term: Term
    public var metadata: ByteSlice

    /// The file that holds the snapshot, in the byte range `start..<end`.
    public internal(set) var path: String
    var start: Int
    public var byteCount: Int

    var headByteCount: Int

    var end: Int { start + byteCount }
}

/// The open file of a snapshot that has not been published yet.
struct UnfinishedSnapshot {
    let group: GroupID
    let id: FileID
    let path: String

    /// The file's path after publication.
    let target: String

    /// The slot size, or nil for an unslotted file.
    let slotBytes: Int?

    /// The byte offset of the snapshot in its file.
    var start = 0

    /// The byte offset of the next write, at least `start`.
    var position = 0
    var unsyncedBytes = 0

    /// Whether the snapshot starts a new file, which has a temporary name until it is published.
    var isFirst: Bool { start == 0 }
}
