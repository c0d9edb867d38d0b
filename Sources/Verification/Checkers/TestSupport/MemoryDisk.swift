public import MartletEnvironment
public import MartletModel

/// An in-memory disk whose faults a test scripts; the simulator's disk draws them from a seed.
///
/// Contents become durable with the file's sync, and a name with its directory's.
public final class MemoryDisk: Disk {
    public final class File {
        public var bytes: [UInt8] = []
        public var synced: [UInt8] = []

        /// The length of the prefix that was evicted from the page cache.
        public var uncachedCount = 0

        /// The ranges that were prefetched, and the sizes of all reads, in order.
        public var prefetched: [Range<Int>] = []
        public var readCounts: [Int] = []

        /// Whether a socket holds pages of the file.
        public var isPinned = false
        fileprivate weak var loan: SharedFile?
    }

    public private(set) var files: [String: File] = [:]
    private var durable: [String: File] = [:]
    private var open: [Int: File] = [:]
    private var nextNumber = 0

    /// The total size in bytes beyond which files cannot grow.
    public var capacity = Int.max
    public var failsSyncs = false

    /// Whether only the next sync of a file fails.
    public var failsNextSync = false

    /// What is appended is followed by zeros up to a multiple of this, where the file is as long.
    public var blockBytes = 1

    /// How many bytes of files were filled with zeros, and not only reserved.
    public private(set) var zeroedByteCount = 0

    /// How often an existing file was opened for writing.
    public private(set) var reopenedCount = 0

    public var openCount: Int { open.count }

    public init() {}

    public func list(_ directory: String) throws(DiskError) -> [String] {
        let prefix = directory + "/"
        let names = files.keys.filter { $0.hasPrefix(prefix) }.map { path in
            String(path.dropFirst(prefix.count).prefix { $0 != "/" })
        }
        return Set(names).sorted()
    }

    public func makeDirectory(_ path: String) throws(DiskError) {}

    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        switch (mode, files[path]) {
        case (.create, nil): files[path] = File()
        case (.create, .some): throw .alreadyExists(path: path)
        case (.read, nil), (.readWrite, nil), (.reopen, nil): throw .notFound(path: path)
        case (.readWrite, .some), (.reopen, .some): reopenedCount += 1
        case (.read, .some): break
        }
        nextNumber += 1
        open[nextNumber] = files[path]
        return FileID(nextNumber)
    }

    public func close(_ file: FileID) { open[file.number] = nil }

    /// Returns a handle that cannot be sent from, so that readers take their zero-copy path.
    public func share(_ file: FileID) -> SharedFile? { SharedFile(descriptor: -1) { _ in } }

    /// As `share`; the file cannot be recalled while the result is retained.
    public func lend(_ file: FileID) -> SharedFile? {
        let loan = open[file.number]?.loan ?? share(file)
        open[file.number]?.loan = loan
        return loan
    }

    public func recall(_ file: FileID, ranges: [Range<Int>]) -> FileUse {
        guard let file = open[file.number], file.loan == nil else { return .lent }
        return file.isPinned ? .pinned : .unused
    }

    public func prefetch(_ file: FileID, in range: Range<Int>) {
        open[file.number]?.prefetched.append(range)
    }

    public func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool {
        let opened = try opened(file)
        let hole = range.clamped(to: opened.bytes.indices)
        opened.bytes.replaceSubrange(hole, with: [UInt8](repeating: 0, count: hole.count))
        return true
    }

    public func uncache(_ file: FileID, byteCount: Int) {
        // The kernel keeps dirty pages.
        guard let file = open[file.number] else { return }
        file.uncachedCount = min(byteCount, file.synced.count)
    }

    public func size(of file: FileID) throws(DiskError) -> Int { try opened(file).bytes.count }

    public func read(_ file: FileID, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let bytes = try opened(file).bytes
        open[file.number]?.readCounts.append(count)
        return Array(bytes[min(offset, bytes.count)..<min(offset + count, bytes.count)])
    }

    public func write(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        let opened = try opened(file)
        let bytes = slices.flatMap(\.array)
        // A full disk takes what still fits.
        let missing = shortage(toGrow: opened, to: offset + bytes.count)
        guard missing == 0 || missing < bytes.count else { throw .full(path: "disk") }
        let taken = bytes.dropLast(missing)
        try reserve(file, to: offset + taken.count)
        opened.bytes.replaceSubrange(offset..<offset + taken.count, with: taken)
        if missing > 0 { throw .full(path: "disk") }
    }

    public func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        let end = slices.reduce(offset) { $0 + $1.count }
        let room = max(0, try size(of: file) - end)
        let zeros = [UInt8](repeating: 0, count: min(room, blockBytes - 1 - (end - 1) % blockBytes))
        try write(file, at: offset, slices + [ByteSlice(zeros)])
    }

    public func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        let before = try self.size(of: file)
        try reserve(file, to: size)
        zeroedByteCount += max(0, size - before)
    }

    public func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        let opened = try opened(file)
        guard shortage(toGrow: opened, to: size) == 0 else { throw .full(path: "disk") }
        opened.bytes += [UInt8](repeating: 0, count: max(0, size - opened.bytes.count))
    }

    public func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        let opened = try opened(file)
        opened.bytes = Array(opened.bytes.prefix(size))
    }

    public func sync(_ file: FileID) throws(DiskError) {
        let opened = try opened(file)
        if failsSyncs || failsNextSync {
            failsNextSync = false
            throw .failed(path: "a file", reason: "input/output error")
        }
        opened.synced = opened.bytes
    }

    public func syncDirectory(_ path: String) throws(DiskError) {
        if failsSyncs { throw .failed(path: path, reason: "input/output error") }
        let prefix = path + "/"
        durable = durable.filter { !$0.key.hasPrefix(prefix) }
        for (path, file) in files where path.hasPrefix(prefix) { durable[path] = file }
    }

    public func rename(_ source: String, to target: String) throws(DiskError) {
        guard let file = files.removeValue(forKey: source) else { throw .notFound(path: source) }
        files[target] = file
    }

    public func delete(_ path: String) throws(DiskError) {
        guard files.removeValue(forKey: path) != nil else { throw .notFound(path: path) }
    }

    /// Loses power; an unsynced byte survives if `keeps` returns true for its offset.
    public func crash(keeping keeps: (Int) -> Bool = { _ in false }) {
        open = [:]
        files = durable
        for (_, file) in files.sorted(by: { $0.key < $1.key }) {
            var bytes = file.synced
            if file.bytes.count > bytes.count {
                bytes += [UInt8](repeating: 0, count: file.bytes.count - bytes.count)
            }
            for offset in file.bytes.indices
            where file.bytes[offset] != bytes[offset] && keeps(offset) {
                bytes[offset] = file.bytes[offset]
            }
            file.bytes = bytes
            file.synced = bytes
        }
    }

    public func flip(_ path: String, at offset: Int) {
        files[path]?.bytes[offset] ^= 0x10
        files[path]?.synced[offset] ^= 0x10
    }

    public func restore(_ path: String, _ bytes: [UInt8]) { change(path) { $0 = bytes } }

    /// Edits a file's contents, which then count as durable.
    public func change(_ path: String, _ body: (inout [UInt8]) -> Void) {
        guard let file = files[path] else { return }
        body(&file.bytes)
        file.synced = file.bytes
    }

    private func opened(_ file: FileID) throws(DiskError) -> File {
        guard let opened = open[file.number] else {
            throw .failed(path: "a closed file", reason: "it is not open")
        }
        return opened
    }

    private func shortage(toGrow file: File, to size: Int) -> Int {
        guard size > file.bytes.count else { return 0 }
        let used = files.values.reduce(0) { $0 + $1.bytes.count }
        return max(0, used + size - file.bytes.count - capacity)
    }
}
