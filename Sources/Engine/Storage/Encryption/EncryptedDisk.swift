public import MartletEnvironment
public import MartletModel

/// A disk that encrypts the append-only files on another one: segments, indexes and snapshots (docs/design/journal.md).
///
/// Callers see plaintext offsets, so manifests and transfers between nodes do not depend on encryption.
/// Encrypted files differ from others in four ways:
///
/// - A write discards everything after its offset.
/// - A write or truncation inside the file must be at an offset where an earlier write began or ended.
/// - A read ends early at bytes that fail authentication, which callers report as damage.
/// - They cannot be preallocated or sent with `sendfile`.
public final class EncryptedDisk<Base: Disk>: Disk {
    private let base: Base
    private let cipher: DataCipher?
    private let journalPrefix: String
    private var files: [FileID: EncryptedFile<Base>] = [:]

    /// Without a cipher, every call is passed to `base`.
    ///
    /// So are calls for the files in `journalFolder`, because the journal encrypts its own batches.
    public init(_ base: Base, cipher: DataCipher?, journalFolder: String) {
        self.base = base
        self.cipher = cipher
        journalPrefix = journalFolder + "/"
    }

    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        let id = try base.open(path, mode)
        if let cipher, !path.hasPrefix(journalPrefix) {
            files[id] = EncryptedFile(id, at: path, on: base, cipher: cipher)
        }
        return id
    }

    public func close(_ file: FileID) {
        files[file] = nil
        base.close(file)
    }

    public func size(of file: FileID) throws(DiskError) -> Int {
        guard let encrypted = files[file] else { return try base.size(of: file) }
        return try encrypted.size()
    }

    public func read(_ file: FileID, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        guard let encrypted = files[file] else {
            return try base.read(file, at: offset, count: count)
        }
        return try encrypted.read(at: offset, count: count)
    }

    public func share(_ file: FileID) -> SharedFile? {
        files[file] == nil ? base.share(file) : nil
    }

    public func lend(_ file: FileID) -> SharedFile? { files[file] == nil ? base.lend(file) : nil }

    public func recall(_ file: FileID, ranges: [Range<Int>]) -> FileUse {
        base.recall(file, ranges: ranges)
    }

    public func write(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        guard let encrypted = files[file] else { return try base.write(file, at: offset, slices) }
        try encrypted.write(at: offset, slices)
    }

    public func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        guard let encrypted = files[file] else { return try base.append(file, at: offset, slices) }
        try encrypted.write(at: offset, slices)
    }

    public var storesFrames: Bool { cipher != nil }

    public func writeBlocks(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        lengths: [Int]
    ) throws(DiskError) {
        guard let encrypted = files[file] else { return try base.write(file, at: offset, slices) }
        try encrypted.write(at: offset, slices, blockLengths: lengths)
    }

    public func readBlocks(
        _ file: FileID,
        in range: Range<Int>,
        blocksBefore: (Int) -> Int
    ) throws(DiskError) -> [UInt8] {
        if let bytes = try files[file]?.readBlocks(in: range, blocksBefore: blocksBefore) {
            return bytes
        }
        return try read(file, at: range.lowerBound, count: range.count)
    }

    public func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        guard let encrypted = files[file] else { return try base.truncate(file, to: size) }
        try encrypted.write(at: size, [])
    }

    public func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        precondition(files[file] == nil, "an encrypted file cannot be preallocated")
        try base.zeroFill(file, to: size)
    }

    public func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        precondition(files[file] == nil, "an encrypted file cannot be preallocated")
        try base.reserve(file, to: size)
    }

    public func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool {
        files[file] == nil ? try base.punchHole(file, in: range) : false
    }

    public func prefetch(_ file: FileID, in range: Range<Int>) { base.prefetch(file, in: range) }

    public func uncache(_ file: FileID, byteCount: Int) { base.uncache(file, byteCount: byteCount) }

    public func list(_ directory: String) throws(DiskError) -> [String] { try base.list(directory) }

    public func makeDirectory(_ path: String) throws(DiskError) { try base.makeDirectory(path) }

    public func makeDirectories(_ paths: [String]) throws(DiskError) {
        try base.makeDirectories(paths)
    }

    public func sync(_ file: FileID) throws(DiskError) { try base.sync(file) }

    public func syncDirectory(_ path: String) throws(DiskError) { try base.syncDirectory(path) }

    public func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {
        try base.sync(files, directories)
    }

    public func rename(_ source: String, to target: String) throws(DiskError) {
        try base.rename(source, to: target)
    }

    public func delete(_ path: String) throws(DiskError) { try base.delete(path) }

    public func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {
        try base.deleteDirectoryIfEmpty(path)
    }
}
