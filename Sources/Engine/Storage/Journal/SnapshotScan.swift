internal import MartletEnvironment
internal import MartletModel

/// The scrubber's cursor in a snapshot file, read chunk by chunk or, if slotted, all at once.
struct SnapshotScan {
    let path: String
    private var descriptor: SnapshotDescriptor?

    /// The group's `SnapshotStore.publications` entry when the scan started.
    private var publications: UInt64?
    private var isRead = false
    private var position = 0
    private var chunkCount: UInt64 = 0
    private var checksums = CRC32C()

    init(path: String) { self.path = path }

    /// Verifies the next part of the file and returns its size in bytes, or nil at the end.
    mutating func advance<Storage: Disk>(
        in store: SnapshotStore<Storage>,
        of group: GroupID
    ) throws(StorageError) -> Int? {
        guard !isRead else { return nil }
        guard let descriptor else {
            publications = store.publications[group]
            guard SlottedFile.slotBytes(of: path) == nil else {
                isRead = true
                return try store.verifySlots(of: path, group)
            }
            let found = try store.describe(path)
            descriptor = found
            position = found.headByteCount
            return found.headByteCount
        }
        let file = try store.attempt { (disk) throws(DiskError) in try disk.open(path, .read) }
        defer { store.disk.close(file) }
        guard let (bytes, checksum) = try store.chunk(of: descriptor, file, at: position) else {
            let foot = SnapshotFoot(chunkCount: chunkCount, checksum: checksums.value)
            try store.check(foot, of: descriptor, file, at: position)
            return nil
        }
        position += 8 + bytes.count
        chunkCount += 1
        checksums.add(SnapshotFoot.bytes(of: checksum))
        return 8 + bytes.count
    }

    /// Whether a snapshot published since the scan started may have replaced the file.
    func isReplaced<Storage: Disk>(in store: SnapshotStore<Storage>, of group: GroupID) -> Bool {
        store.publications[group] != publications
    }
}

extension SnapshotStore {
    /// Returns the published snapshot files of all groups, excluding temporary and set-aside files.
    func paths() throws(StorageError) -> [(group: GroupID, path: String)] {
        var found: [(group: GroupID, path: String)] = []
        for name in try attempt({ (disk) throws(DiskError) in try disk.list(directory) }) {
            guard let number = UInt64(name) else { continue }
            let folder = folder(of: GroupID(number))
            let files = try attempt { (disk) throws(DiskError) in try disk.list(folder) }
            for file in files where file.hasSuffix(Self.suffix) {
                found.append((GroupID(number), "\(folder)/\(file)"))
            }
        }
        return found
    }

    /// Throws `StorageError.damaged` unless `foot` is stored at `position` and ends the snapshot.
    func check(
        _ foot: SnapshotFoot,
        of descriptor: SnapshotDescriptor,
        _ file: FileID,
        at position: Int
    ) throws(StorageError) {
        let found = try attempt { (disk) throws(DiskError) in
            try disk.read(file, at: position, count: SnapshotFoot.byteCount)
        }
        guard ByteSlice(found) == foot.encoded,
            position + SnapshotFoot.byteCount == descriptor.end
        else {
            throw .damaged(
                path: descriptor.path,
                offset: position,
                reason: "invalid snapshot footer"
            )
        }
    }
}
