public import MartletEnvironment
public import MartletModel

/// A new value file that is open until `finish` or `abandon`; a reference to it pins the file.
///
/// It needs no temporary name, because a file counts only once a snapshot lists it.
public final class ValueFileOutput<Storage: Disk> {
    public let number: UInt64
    public private(set) var byteCount = 0

    private let disk: Storage
    private let folder: ValueFolder
    private var id: FileID?
    private var syncedBytes = 0

    init(_ number: UInt64, in folder: ValueFolder, on disk: Storage) throws(StorageError) {
        self.number = number
        self.disk = disk
        self.folder = folder
        id = try disk.attempt { (disk) throws(DiskError) in
            try disk.open(folder.path(of: number), .create)
        }
    }

    /// On an encrypted disk each block gets its own frames, so it is read, and damaged, without the others.
    public func append(_ slices: [ByteSlice], blockLengths: [Int] = []) throws(StorageError) {
        guard let id else { preconditionFailure("the value file is closed") }
        try disk.attempt { (disk) throws(DiskError) in
            try disk.writeBlocks(id, at: byteCount, slices, lengths: blockLengths)
            byteCount += slices.reduce(0) { $0 + $1.count }
            guard byteCount - syncedBytes >= ValueFileLimits.bytesBetweenSyncs else { return }
            try disk.sync(id)
            syncedBytes = byteCount
        }
    }

    /// Makes the file and its name durable; after an error the caller must abandon it.
    public func finish() throws(StorageError) {
        guard let id else { preconditionFailure("the value file is closed") }
        try disk.attempt { (disk) throws(DiskError) in try disk.sync([id], [folder.path]) }
        self.id.take().map(disk.close)
    }

    /// Deletes the file, finished or not; if that fails, the group's next snapshot does.
    public func abandon() {
        id.take().map(disk.close)
        try? disk.delete(folder.path(of: number))
    }
}
