public import MartletModel

/// An open file of a `Disk`.
public struct FileID: Hashable, Sendable {
    public let number: Int

    public init(_ number: Int) { self.number = number }
}

/// How a file is opened.
public enum OpenMode: Sendable {
    case read

    /// What a system has cached of the file is not believed: it may never have reached the disk.
    case readWrite

    /// As `readWrite`, but what is cached stays: this process has synced it, or nobody will read it.
    case reopen

    /// The file must not exist yet; opened for reading and writing.
    case create
}

/// What may still be sending bytes of a file, which a hole would zero.
public enum FileUse: Sendable {
    case unused

    /// A descriptor from `Disk.lend` is open, or the check has failed.
    case lent

    /// The bytes cannot be evicted from the page cache, so a socket may hold them.
    case pinned
}

/// What the world's disk said no to.
public enum DiskError: Error, Equatable, Sendable {
    /// No file of that name.
    case notFound(path: String)

    /// A file to be created is there already.
    case alreadyExists(path: String)

    /// No space, quota or inode left; later writes may succeed.
    case full(path: String)

    /// Anything else; after a failed sync the file's content is unknown (fsyncgate).
    case failed(path: String, reason: String)
}

extension DiskError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .notFound(let path):
            "\(path) is missing: it or the data directory was moved or deleted"
        case .alreadyExists(let path): "\(path) already exists"
        case .full(let path): "no space left for \(path)"
        case .failed(let path, let reason): path.isEmpty ? reason : "\(path): \(reason)"
        }
    }
}

/// The disk, as far as we rely on it.
///
/// Calls block, so they run on an I/O thread. A write is durable only after `sync` of its file, a
/// created, renamed or deleted name only after `syncDirectory`. Paths are relative to the node's
/// data directory and use `/`. Real in SystemEnvironment, faulty in Simulation.
public protocol Disk: AnyObject {
    /// Names in a directory, sorted; empty if the directory does not exist.
    func list(_ directory: String) throws(DiskError) -> [String]

    /// Makes the directory and those above it; no error if it exists. Durable on return.
    func makeDirectory(_ path: String) throws(DiskError)

    /// As many, all durable on return.
    func makeDirectories(_ paths: [String]) throws(DiskError)

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID

    func close(_ file: FileID)

    func size(of file: FileID) throws(DiskError) -> Int

    /// Up to `count` bytes from `offset`; fewer only where the file ends.
    func read(_ file: FileID, at offset: Int, count: Int) throws(DiskError) -> [UInt8]

    /// The same file for whoever sends from it; nil if it cannot be, or as many are shared as may.
    func share(_ file: FileID) -> SharedFile?

    /// As `share`, for a file that gets holes, which must wait for `recall` (docs/design/streams.md).
    ///
    /// Call this before verifying the bytes that are to be sent.
    func lend(_ file: FileID) -> SharedFile?

    /// If `ranges` are unused, they stay so until `file` is closed, and may get holes.
    func recall(_ file: FileID, ranges: [Range<Int>]) -> FileUse

    /// All slices, one behind the other, from `offset`.
    func write(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError)

    /// As `write`, for a log whose file has its size already: nothing behind `offset` counts, and nobody is
    /// likely to read what is written.
    ///
    /// So some kilobytes behind the slices may become zeros, though the file grows no longer for that; and
    /// the system need not cache them. Durable, as other writes, only after a sync.
    func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError)

    /// Advice that the file's first `byteCount` bytes, which are durable, will not be read soon: the
    /// system's cache has better things to hold.
    func uncache(_ file: FileID, byteCount: Int)

    /// Fills the file with zeros up to `size`, so that later writes change no metadata; durable, as other
    /// writes, only after a sync.
    func zeroFill(_ file: FileID, to size: Int) throws(DiskError)

    /// As `zeroFill`, but at once; the first write to each part then costs more.
    func reserve(_ file: FileID, to size: Int) throws(DiskError)

    func truncate(_ file: FileID, to size: Int) throws(DiskError)

    /// Frees the space of `range`, which then reads as zeros; the file keeps its size.
    ///
    /// Returns false, changing nothing, if the file system does not support holes.
    func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool

    /// Advises that `range` will be read soon.
    func prefetch(_ file: FileID, in range: Range<Int>)

    func sync(_ file: FileID) throws(DiskError)

    func syncDirectory(_ path: String) throws(DiskError)

    /// Both for many at once; if it fails, nobody knows for which.
    func sync(_ files: [FileID], _ directories: [String]) throws(DiskError)

    /// Replaces `target` if it exists.
    func rename(_ source: String, to target: String) throws(DiskError)

    func delete(_ path: String) throws(DiskError)

    /// No error if there is something in it, or if it does not exist.
    func deleteDirectoryIfEmpty(_ path: String) throws(DiskError)

    /// Whether a read fetches whole frames, so that only blocks that were written as such are read alone.
    var storesFrames: Bool { get }

    /// As `write`, for slices whose bytes begin with blocks of these lengths.
    func writeBlocks(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        lengths: [Int]
    ) throws(DiskError)

    /// As `read`, for adjacent blocks; `blocksBefore` counts the file's blocks that begin before an offset.
    ///
    /// A wrong count, or a file that was not written as these blocks, only makes it slower.
    func readBlocks(
        _ file: FileID,
        in range: Range<Int>,
        blocksBefore: (Int) -> Int
    ) throws(DiskError) -> [UInt8]
}

extension Disk {
    /// What is no system's file is read.
    public func share(_ file: FileID) -> SharedFile? { nil }

    public func lend(_ file: FileID) -> SharedFile? { nil }

    public func recall(_ file: FileID, ranges: [Range<Int>]) -> FileUse { .unused }

    /// Where nothing is cached, the two are the same.
    public func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        try write(file, at: offset, slices)
    }

    public var storesFrames: Bool { false }

    public func writeBlocks(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        lengths: [Int]
    ) throws(DiskError) {
        try write(file, at: offset, slices)
    }

    public func readBlocks(
        _ file: FileID,
        in range: Range<Int>,
        blocksBefore: (Int) -> Int
    ) throws(DiskError) -> [UInt8] {
        try read(file, at: range.lowerBound, count: range.count)
    }

    public func uncache(_ file: FileID, byteCount: Int) {}

    public func prefetch(_ file: FileID, in range: Range<Int>) {}

    public func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool { false }

    /// Where directories are only parts of paths, they go with their last file.
    public func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {}

    /// Where nothing is written, the two are the same.
    public func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        try zeroFill(file, to: size)
    }

    /// One after the other.
    public func makeDirectories(_ paths: [String]) throws(DiskError) {
        for path in paths { try makeDirectory(path) }
    }

    /// One after the other.
    public func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {
        for file in files { try sync(file) }
        for directory in directories { try syncDirectory(directory) }
    }
}
