public import MartletEnvironment
public import MartletModel

/// A disk on which segments can refer to bytes in journal files (docs/design/streams.md).
public protocol SplicingDisk: Disk {
    /// Nil for a disk that only reads.
    var ledger: ExtentLedger? { get }
    var isJournalEncrypted: Bool { get }

    /// Writes to a segment like `Disk.write`, and returns the number of bytes that were copied.
    ///
    /// `origins` maps the number of a slice to the entry whose payload ends with that slice.
    func write(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        origins: [Int: JournalEntryID]
    ) throws(DiskError) -> Int

    /// Returns the damage if a file that the segment's first bytes need is missing or too short,
    /// or if one of their references had to be corrected.
    func check(_ file: FileID, upTo byteCount: Int) throws(DiskError) -> StorageError?

    /// Reads a range of a segment without joining it; the parts end early where bytes are missing.
    ///
    /// Referenced parts of the given `sizes` may stay in their files. Nil if the range has no references.
    func parts(
        of file: FileID,
        in range: Range<Int>,
        leaving sizes: ClosedRange<Int>?
    ) throws(DiskError) -> [FilePart]?

    /// Reads the references of all stored `groups`, after the journal's recovery and before any flush.
    func loadReferences(
        of groups: [GroupID],
        in directory: String,
        expecting expected: ExpectedReferences
    ) throws(DiskError)

    /// Ends the protection of an `ExpectedReferences.incomplete` folder.
    func didAccount(for folder: String)

    /// Prevents new references to a corrupt journal file.
    func distrustJournalFile(at path: String)

    /// Returns the paths of the `.refs` files that refer to journal files newly found corrupt.
    func takeSuspects() -> [String]

    /// Frees some unreferenced space, and returns whether more may be left.
    func reclaim() throws(DiskError) -> Bool
}

/// What durable state says about the references that must exist.
///
/// Journal files are freed for lack of references, so a listing alone must not decide that.
public struct ExpectedReferences: Sendable {
    /// The `.refs` files of all segments that the snapshots list.
    public var listed: [String] = []

    /// The `.refs` files or the folders of segments whose references may have been lost.
    ///
    /// Each protects all journal files that it might have named.
    public var incomplete: [String] = []

    public init() {}
}

/// Presents each segment on another disk as one file, whichever of its bytes are in journal files.
///
/// Those bytes stay until the segment's `.refs` file is deleted through this disk.
public final class SplicedDisk<Base: Disk>: SplicingDisk {
    private let base: Base
    private let extents: ExtentFiles<Base>
    private var segments: [FileID: SplicedFile<Base>] = [:]

    /// `cipher` and `ledger` are the journal's; a disk that only reads needs no ledger.
    public init(
        _ base: Base,
        journalFolder: String,
        cipher: (any BatchCipher)?,
        ledger: ExtentLedger?
    ) {
        self.base = base
        extents = ExtentFiles(on: base, in: journalFolder, cipher: cipher, ledger: ledger)
    }

    public var ledger: ExtentLedger? { extents.ledger }

    public var isJournalEncrypted: Bool { extents.cipher != nil }

    public func write(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        origins: [Int: JournalEntryID]
    ) throws(DiskError) -> Int {
        guard let segment = segments[file] else { preconditionFailure("the file is no segment") }
        return try segment.write(at: offset, slices, origins: origins)
    }

    public func check(_ file: FileID, upTo byteCount: Int) throws(DiskError) -> StorageError? {
        try segments[file]?.check(upTo: byteCount)
    }

    public func parts(
        of file: FileID,
        in range: Range<Int>,
        leaving sizes: ClosedRange<Int>?
    ) throws(DiskError) -> [FilePart]? {
        try segments[file]?.parts(in: range, leaving: sizes)
    }

    public func loadReferences(
        of groups: [GroupID],
        in directory: String,
        expecting expected: ExpectedReferences = ExpectedReferences()
    ) throws(DiskError) {
        guard let ledger = extents.ledger else { return }
        let incomplete = Set(expected.incomplete)
        var paths = incomplete.union(expected.listed)
        for group in groups {
            let folder = SegmentFiles(in: directory, of: group).folder
            for name in try base.list(folder) where name.hasSuffix(SegmentFiles.referencesSuffix) {
                paths.insert("\(folder)/\(name)")
            }
        }
        for path in paths.sorted() {
            let claims = storedClaims(of: path) + (incomplete.contains(path) ? [nil] : [])
            if !claims.isEmpty { ledger.setClaims(claims, of: path, cipher: extents.cipher) }
        }
        ledger.finishLoading()
    }

    /// Nil stands for references that cannot be read.
    private func storedClaims(of path: String) -> [JournalExtent?] {
        guard path.hasSuffix(SegmentFiles.referencesSuffix) else { return [] }
        do throws(DiskError) {
            return try ReferenceTable(at: path, on: base)?.map { $0?.claim } ?? []
        } catch {
            return [nil]
        }
    }

    public func didAccount(for folder: String) { extents.ledger?.removeOwner(folder) }

    public func distrustJournalFile(at path: String) { extents.distrust(path) }

    public func takeSuspects() -> [String] { extents.ledger?.takeSuspectOwners() ?? [] }

    public func reclaim() throws(DiskError) -> Bool { try extents.reclaim() }

    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        let file = try base.open(path, mode)
        if path.hasSuffix(SegmentFiles.suffix) {
            segments[file] = SplicedFile(file, at: path, on: base, extents: extents)
        }
        return file
    }

    public func close(_ file: FileID) {
        segments.removeValue(forKey: file)?.closeReferences()
        base.close(file)
    }

    public func size(of file: FileID) throws(DiskError) -> Int {
        guard let segment = segments[file] else { return try base.size(of: file) }
        return try segment.size()
    }

    public func read(_ file: FileID, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        guard let segment = segments[file] else {
            return try base.read(file, at: offset, count: count)
        }
        return try segment.read(at: offset, count: count)
    }

    /// Only referenced bytes need this.
    ///
    /// A failure is left for the read to report.
    public func prefetch(_ file: FileID, in range: Range<Int>) {
        try? segments[file]?.prefetch(range)
    }

    /// A segment with references is not one file, and is sent by its `parts`.
    public func share(_ file: FileID) -> SharedFile? {
        (try? segments[file]?.table().isEmpty) == true ? base.share(file) : nil
    }

    public func write(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        guard let segment = segments[file] else { return try base.write(file, at: offset, slices) }
        _ = try segment.write(at: offset, slices, origins: [:])
    }

    public var storesFrames: Bool { base.storesFrames }

    public func writeBlocks(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice],
        lengths: [Int]
    ) throws(DiskError) {
        precondition(segments[file] == nil, "a segment has no blocks")
        try base.writeBlocks(file, at: offset, slices, lengths: lengths)
    }

    public func readBlocks(
        _ file: FileID,
        in range: Range<Int>,
        blocksBefore: (Int) -> Int
    ) throws(DiskError) -> [UInt8] {
        precondition(segments[file] == nil, "a segment has no blocks")
        return try base.readBlocks(file, in: range, blocksBefore: blocksBefore)
    }

    public func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        guard let segment = segments[file] else { return try base.truncate(file, to: size) }
        try segment.truncate(to: size)
    }

    public func uncache(_ file: FileID, byteCount: Int) {
        base.uncache(file, byteCount: max(0, byteCount - (segments[file]?.omittedBytes ?? 0)))
    }

    public func sync(_ file: FileID) throws(DiskError) { try sync([file], []) }

    public func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {
        let spliced = files.compactMap { segments[$0] }
        let references = spliced.compactMap(\.unsyncedFile)
        let folders = spliced.compactMap(\.unsyncedDirectory).filter { !directories.contains($0) }
        try base.sync(files + references, directories + folders)
        for segment in spliced { segment.didSync() }
    }

    public func rename(_ source: String, to target: String) throws(DiskError) {
        try base.rename(source, to: target)
        extents.ledger?.renameOwner(source, to: target)
    }

    public func delete(_ path: String) throws(DiskError) {
        do throws(DiskError) {
            try base.delete(path)
        } catch .notFound {
            // A write may have claimed its extents and then failed to create the file.
            extents.ledger?.removeOwner(path)
            throw .notFound(path: path)
        }
        extents.ledger?.removeOwner(path)
    }

    public func list(_ directory: String) throws(DiskError) -> [String] { try base.list(directory) }

    public func makeDirectory(_ path: String) throws(DiskError) { try base.makeDirectory(path) }

    public func makeDirectories(_ paths: [String]) throws(DiskError) {
        try base.makeDirectories(paths)
    }

    public func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        try base.zeroFill(file, to: size)
    }

    public func syncDirectory(_ path: String) throws(DiskError) { try base.syncDirectory(path) }

    public func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {
        try base.deleteDirectoryIfEmpty(path)
    }
}
