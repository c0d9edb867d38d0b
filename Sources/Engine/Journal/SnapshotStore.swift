public import MartletBytes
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
// It is written under a temporary name and renamed when it is whole and synced, so that a file under
// its own name is whole, unless its disk has failed since; each chunk is checked whenever it is read.
// Small ones are added to the file of the one before: see SnapshotStore+Slots.

/// The snapshots of all groups of a shard; for one thread.
public final class SnapshotStore<Storage: Disk> {
    public let disk: Storage
    public let directory: String
    let settings: JournalSettings

    /// How many snapshots of each group were made durable here: one may replace another of that name.
    private(set) var publications: [GroupID: UInt64] = [:]

    /// Files that this process has begun, and where their next snapshots go.
    var slottedFiles: [GroupID: SlottedFile] = [:]

    /// Groups whose last file ends as a crash leaves it: what stands behind its newest whole snapshot was
    /// perhaps never durable.
    ///
    /// So nothing may be deleted yet for that one's sake.
    public internal(set) var torn: Set<GroupID> = []

    /// Removes what was not finished when the power went.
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
        slottedFiles = [:]
        var folders: [String] = []
        var slotted: [String] = []
        for group in try attempt({ (disk) throws(DiskError) in try disk.list(directory) }) {
            let folder = "\(directory)/\(group)/snapshots"
            let names = try attempt { (disk) throws(DiskError) in try disk.list(folder) }
            for name in names where name.hasSuffix(Self.temporarySuffix) {
                try attempt { (disk) throws(DiskError) in try disk.delete("\(folder)/\(name)") }
            }
            // A program that died left its last rename in the cache, or the last snapshot that it added to
            // a file: the journal must not forget entries for one that the power may yet take away.
            if !names.isEmpty { folders.append(folder) }
            if let last = names.last(where: { $0.hasSuffix(Self.suffix) }),
                SlottedFile.slotBytes(of: last) != nil
            {
                slotted.append("\(folder)/\(last)")
            }
        }
        // One sync for many: thousands of partitions would wait for the disk one after the other.
        try attempt { (disk) throws(DiskError) in try disk.sync([], folders) }
        try sync(slotted)
    }

    private func sync(_ paths: [String]) throws(StorageError) {
        for start in stride(from: 0, to: paths.count, by: Limits.snapshotFilesSyncedAtOnce) {
            var open: [FileID] = []
            defer { for file in open { disk.close(file) } }
            for path in paths[start...].prefix(Limits.snapshotFilesSyncedAtOnce) {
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

    /// Begins a snapshot; `metadata` comes back with its descriptor.
    public func begin(
        group: GroupID,
        index: LogIndex,
        term: Term,
        metadata: ByteSlice
    ) -> SnapshotWriter<Storage> {
        SnapshotWriter(
            self,
            SnapshotHead(group: group, index: index, term: term, metadata: metadata)
        )
    }

    /// Begins to take a snapshot's file from a peer, byte for byte.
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
    /// One whose head or foot is damaged is an error, and no older one takes its place: the journal
    /// may begin behind it. Whoever can tell finds the older ones with `snapshots(of:)`.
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

    /// The newest snapshot of each of a group's files, the newest first, each as it was found.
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

    /// Sorted, the oldest first.
    func names(in folder: String) throws(StorageError) -> [String] {
        try attempt { (disk) throws(DiskError) in try disk.list(folder) }
            .filter { $0.hasSuffix(Self.suffix) }
    }

    /// Up to `count` bytes of the snapshot as it lies there, to be sent to a peer.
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

    /// Each chunk in order, checked.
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

    /// The first chunk, checked, if it begins with `kind`; else nil, and little was read.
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

    /// Nil at the foot.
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
        guard length <= Limits.chunkBytesMax else {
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

    /// Takes its name from a damaged file, so that no newer snapshot is ranked behind it.
    public func setAside(_ path: String, of group: GroupID) throws(StorageError) {
        let folder = folder(of: group)
        slottedFiles[group] = nil
        torn.remove(group)
        try attempt { (disk) throws(DiskError) in
            try disk.rename(path, to: path + Self.damagedSuffix)
            try disk.syncDirectory(folder)
        }
    }

    /// Older snapshots of the same group go, and damaged ones, as they are replaced now.
    ///
    /// For one that was added to a file there is nothing to do: they went when that was begun.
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
    }

    /// Where the group's snapshots are; made with the first of them.
    public func folder(of group: GroupID) -> String { "\(directory)/\(group)/snapshots" }

    /// What the head says of the file's only snapshot; its foot is checked too, as far as that goes
    /// without reading all between.
    func describe(_ path: String) throws(StorageError) -> SnapshotDescriptor {
        let (head, foot, size) = try ends(of: path)
        switch SnapshotHead.read(head) {
        case .head(let head):
            guard SnapshotFoot.isWhole(foot) else {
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

    /// With one sync for all.
    func makeFolders(of groups: [GroupID]) throws(StorageError) {
        try attempt { (disk) throws(DiskError) in
            try disk.makeDirectories(groups.map { folder(of: $0) })
        }
    }

    /// In a folder that is there; `slotBytes` is the place of each snapshot, if it is to take others.
    func temporaryFile(
        of head: SnapshotHead,
        kind: String,
        slotBytes: Int? = nil
    ) throws(StorageError) -> UnfinishedSnapshot {
        let folder = folder(of: head.group)
        let path = "\(folder)/\(kind)-\(head.name)\(Self.temporarySuffix)"
        let id = try attempt { (disk) throws(DiskError) in
            do throws(DiskError) {
                try disk.delete(path)
            } catch .notFound {
                // The usual case: nobody tried before.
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

    /// Adds bytes, and syncs now and then.
    func write(_ slices: [ByteSlice], to file: inout UnfinishedSnapshot) throws(StorageError) {
        let (id, position) = (file.id, file.position)
        try attempt { (disk) throws(DiskError) in try disk.write(id, at: position, slices) }
        let count = slices.reduce(0) { $0 + $1.count }
        file.position += count
        file.unsyncedBytes += count
        guard file.unsyncedBytes >= Limits.snapshotBytesBetweenSyncs else { return }
        try attempt { (disk) throws(DiskError) in try disk.sync(id) }
        file.unsyncedBytes = 0
    }

    /// All synced, and then each under its own name; if it fails, they are to be discarded.
    func publish(_ snapshots: [UnfinishedSnapshot]) throws(StorageError) {
        for snapshot in snapshots { publications[snapshot.group, default: 0] += 1 }
        let named = snapshots.filter(\.isFirst)
        try attempt { (disk) throws(DiskError) in
            let unsynced = snapshots
            try disk.sync(unsynced.map(\.id), [])
            for snapshot in named { try disk.rename(snapshot.path, to: snapshot.target) }
            try disk.sync([], named.map { folder(of: $0.group) })
        }
        for snapshot in snapshots {
            disk.close(snapshot.id)
            slottedFiles[snapshot.group] = SlottedFile(behind: snapshot)
            torn.remove(snapshot.group)
        }
    }

    func discard(_ snapshot: UnfinishedSnapshot) {
        slottedFiles[snapshot.group] = nil
        defer { disk.close(snapshot.id) }
        do throws(DiskError) {
            // After a failed sync the cache may have what the disk has not: nobody must find it there.
            try snapshot.isFirst
                ? disk.delete(snapshot.path) : disk.truncate(snapshot.id, to: snapshot.start)
        } catch {
            // A file of its own is removed when the store is opened next.
            if !snapshot.isFirst { torn.insert(snapshot.group) }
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

/// A snapshot that is whole.
public struct SnapshotDescriptor: Sendable, Equatable {
    public var group: GroupID
    public var index: LogIndex
    public var term: Term
    public var metadata: ByteSlice

    /// Its file, where it begins there, and how long it is.
    public internal(set) var path: String
    var start: Int
    public var byteCount: Int

    var headByteCount: Int

    var end: Int { start + byteCount }
}

/// A snapshot before it is whole and durable.
struct UnfinishedSnapshot {
    let group: GroupID
    let id: FileID
    let path: String

    /// The name that its file gets, or has.
    let target: String

    /// Of a file that may hold several.
    let slotBytes: Int?

    /// Where it begins in the file.
    var start = 0

    /// Where its next bytes go, and how many of those before are not synced.
    var position = 0
    var unsyncedBytes = 0

    /// Whether its file is new, and has no name of its own yet.
    var isFirst: Bool { start == 0 }
}
