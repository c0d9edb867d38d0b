internal import Glibc
public import MartletEnvironment
internal import MartletHost
public import MartletModel
internal import Synchronization

/// The real disk, below one data directory.
///
/// For one thread at a time: open files are in a table of its own. Several may stand on the same
/// directory, one a thread.
public class SystemDisk: Disk {
    private let root: String
    private var files: [Int: (handle: OpenFile, name: String)] = [:]
    private var nextNumber = 0
    private var sharedSync = SharedSync.undecided

    /// Whether one `syncfs` can replace the syncs of many files.
    private enum SharedSync {
        case undecided

        /// The root, open since before the first write: only then does `syncfs` report all that failed.
        case available(OpenFile)
        case unavailable
    }

    /// Nil until a log is written: most threads have none.
    private var blockWriter: BlockWriter?

    /// The free space that writes to some files must leave for the others.
    public struct SpaceFloor: Sendable {
        let byteCount: Int
        let fileSuffix: String

        public init(byteCount: Int, fileSuffix: String) {
            self.byteCount = byteCount
            self.fileSuffix = fileSuffix
        }
    }

    /// How the calls share the device with those of the node's other threads (docs/design/journal.md).
    public enum IOClass: Sendable {
        /// Every call runs at once.
        case foreground

        /// A journal's calls run at once, except that `offload` frees the blocks of deleted files.
        case commit(offload: @Sendable (@escaping @Sendable () -> Void) -> Void)

        /// While clients wait for small commits, writes are synced in slices, and the thread pauses.
        case background(DiskScheduler)
    }

    private let floor: SpaceFloor?
    private let ioClass: IOClass
    private let clock = SystemClock()
    private var pacer = BackgroundPacer()

    /// A `write` that would go below `floor` fails as if the disk were full.
    public init(root: String, floor: SpaceFloor? = nil, as ioClass: IOClass = .foreground) {
        self.ioClass = ioClass
        self.root = root
        self.floor = floor
    }

    public func list(_ directory: String) throws(DiskError) -> [String] {
        do throws(FileError) {
            return try Descriptors.acquire { () throws(FileError) in
                try FileSystem.list(absolute(directory))
            }
        } catch {
            guard error.isAbsent else { throw DiskError(error, at: directory) }
            return []
        }
    }

    public func makeDirectory(_ path: String) throws(DiskError) { try makeDirectories([path]) }

    public func makeDirectories(_ paths: [String]) throws(DiskError) {
        var changed: Set<String> = []
        do throws(DiskError) {
            for path in paths { try makeDirectory(path, noting: &changed) }
        } catch {
            // Whoever tries again, as when the disk was full, finds these and takes them for durable.
            try sync([], changed.sorted())
            throw error
        }
        try sync([], changed.sorted())
    }

    /// Without a sync; `changed` then has the directories that need one.
    private func makeDirectory(
        _ path: String,
        noting changed: inout Set<String>
    ) throws(DiskError) {
        let parent = path.split(separator: "/").dropLast().joined(separator: "/")
        do throws(FileError) {
            if try FileSystem.createDirectory(absolute(path), permissions: 0o700) {
                changed.insert(parent)
            }
        } catch {
            guard error.isAbsent, !parent.isEmpty else { throw DiskError(error, at: path) }
            try makeDirectory(parent, noting: &changed)
            try checked(path) { () throws(FileError) in
                _ = try FileSystem.createDirectory(absolute(path), permissions: 0o700)
            }
            changed.insert(parent)
        }
    }

    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        let access: OpenFile.Mode =
            switch mode {
            case .read: .read
            case .readWrite, .reopen: .readWrite
            case .create: .create(permissions: 0o600)
            }
        if mode != .read { openRoot() }
        let handle = try checked(path) { () throws(FileError) -> OpenFile in
            let handle = try openHandle(path, access)
            // After a failed sync the kernel may keep pages as clean that never reached the disk, and
            // a restart would recover from them what is lost (Rebello et al., ATC '20).
            if mode == .readWrite { try handle.dropCache() }
            return handle
        }
        nextNumber += 1
        files[nextNumber] = (handle, path)
        return FileID(nextNumber)
    }

    /// If this fails, files are synced one by one.
    private func openRoot() {
        guard case .undecided = sharedSync else { return }
        do throws(FileError) {
            let handle = try openHandle("", .directory)
            sharedSync =
                try SyncfsSupport.isReliable(on: handle) ? .available(handle) : .unavailable
        } catch {
            sharedSync = .unavailable
        }
    }

    private func openHandle(_ path: String, _ mode: OpenFile.Mode) throws(FileError) -> OpenFile {
        try Descriptors.acquire { () throws(FileError) in try OpenFile(absolute(path), mode) }
    }

    public func close(_ file: FileID) {
        guard let handle = files.removeValue(forKey: file.number)?.handle else { return }
        blockWriter?.leave(handle)
        handle.close()
    }

    public func size(of file: FileID) throws(DiskError) -> Int {
        let handle = try self.handle(file)
        return try checked(name(file)) { () throws(FileError) in try handle.status().byteCount }
    }

    public func read(
        _ file: FileID,
        at offset: Int,
        count: Int
    ) throws(DiskError) -> [UInt8] {
        let start = clock.now
        let bytes = try using(file) { (handle) throws(FileError) in
            try handle.read(at: offset, count: count)
        }
        pace(after: bytes.count, since: start)
        return bytes
    }

    public func share(_ file: FileID) -> SharedFile? {
        let count = Self.sharedCount.add(1, ordering: .relaxed).newValue
        guard count <= Self.sharedMax, let copy = try? plainHandle(file).duplicate() else {
            Self.sharedCount.subtract(1, ordering: .relaxed)
            return nil
        }
        return SharedFile(descriptor: copy.descriptor) { _ in
            copy.close()
            Self.sharedCount.subtract(1, ordering: .relaxed)
        }
    }

    public func lend(_ file: FileID) -> SharedFile? {
        guard let handle = files[file.number]?.handle else { return nil }
        return (try? FileLending.begin(on: handle)) == true ? share(file) : nil
    }

    public func recall(_ file: FileID, ranges: [Range<Int>]) -> FileUse {
        (try? FileLending.recall(handle(file), ranges: ranges)) ?? .lent
    }

    private static let sharedCount = Atomic(0)
    private static let sharedMax = Descriptors.budget.sharedFiles

    public func write(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice]
    ) throws(DiskError) {
        try checkFloor(writing: slices, to: file)
        var (rest, position) = (slices[...], offset)
        while !rest.isEmpty, let demand {
            let piece = rest.removeBytes(upTo: pacer.sliceByteCount(under: demand))
            let (start, count) = (clock.now, piece.reduce(0) { $0 + $1.count })
            try using(file) { (handle) throws(FileError) in
                try handle.write(slices: piece, at: position)
            }
            position += count
            try drain(file, afterWriting: count, under: demand)
            pace(after: count, since: start)
        }
        try using(file) { (handle) throws(FileError) in
            try handle.write(slices: Array(rest), at: position)
        }
    }

    /// Nil unless this thread has to yield to commits.
    private var demand: DiskScheduler.Demand? {
        if case .background(let scheduler) = ioClass {
            scheduler.demand(at: clock.now)
        } else {
            nil
        }
    }

    /// Keeps less than a slice in the caches of the kernel and the device, which a commit's sync empties.
    private func drain(
        _ file: FileID,
        afterWriting count: Int,
        under demand: DiskScheduler.Demand
    ) throws(DiskError) {
        guard pacer.needsSync(afterWriting: count, under: demand) else {
            // The slice may end in another file.
            if count >= SystemLimits.earlyWritebackBytesMin { try handle(file).beginWriteback() }
            return
        }
        let start = clock.now
        try sync(file)
        pacer.didSync(in: clock.now.number - start.number, under: demand)
    }

    private func pace(after byteCount: Int, since start: Instant) {
        guard let demand else { return }
        let spent = clock.now.number - start.number
        let nanoseconds = pacer.pause(after: byteCount, in: spent, under: demand)
        if nanoseconds > 0 { usleep(UInt32(nanoseconds / 1_000)) }
    }

    private func checkFloor(writing slices: [ByteSlice], to file: FileID) throws(DiskError) {
        guard let floor, floor.byteCount > 0, name(file).hasSuffix(floor.fileSuffix) else { return }
        let space = try using(file) { (handle) throws(FileError) in try handle.space() }
        let needed = slices.reduce(floor.byteCount) { $0 + $1.count }
        if space.totalBytes > 0, space.availableBytes < needed { throw .full(path: name(file)) }
    }

    public func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        let handle = try self.handle(file)
        let writer = blockWriter ?? BlockWriter()
        blockWriter = writer
        try checked(name(file)) { () throws(FileError) in
            try writer.write(slices, to: handle, at: offset)
        }
    }

    public func uncache(_ file: FileID, byteCount: Int) {
        // The page in which the file ends would have to be read for the next write.
        let length = byteCount - byteCount % SystemLimits.uncachedBytesStep
        if length > 0 { files[file.number]?.handle.advise(0..<length, isNeeded: false) }
    }

    /// Writes zeros, and does not only reserve space.
    ///
    /// Overwriting them later changes no metadata, which makes a sync a third cheaper. The
    /// reservation comes first, so that a full disk is found at once.
    public func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        var offset = try self.size(of: file)
        try reserve(file, to: size)
        while offset < size {
            let count = min(SystemLimits.zeroBytesPerWrite, size - offset)
            let (wholes, rest) = count.quotientAndRemainder(dividingBy: Self.zeros.count)
            var slices = [ByteSlice](repeating: Self.zeros, count: wholes)
            if rest > 0 { slices.append(Self.zeros[0..<rest]) }
            try write(file, at: offset, slices)
            offset += count
        }
        // Or the next sync, of whichever file, would wait for all of them at once.
        try handle(file).beginWriteback()
    }

    public func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        let start = try self.size(of: file)
        guard start < size else { return }
        try using(file) { (handle) throws(FileError) in
            if try !handle.allocate(start..<size) { try handle.truncate(to: size) }
        }
    }

    /// One block of zeros, written again and again: as many as a file takes would be memory to fill.
    private static let zeros = ByteSlice([UInt8](repeating: 0, count: SystemLimits.zeroBlockBytes))

    public func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        try using(file) { (handle) throws(FileError) in try handle.truncate(to: size) }
    }

    public func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool {
        let step = SystemLimits.freedBytesPerCall
        var offset = range.lowerBound
        while offset < range.upperBound {
            let (start, end) = (clock.now, min(range.upperBound, (offset / step + 1) * step))
            let isFreed = try using(file) { (handle) throws(FileError) in
                try handle.punchHole(in: offset..<end)
            }
            guard isFreed else { return false }
            pace(after: end - offset, since: start)
            offset = end
        }
        return true
    }

    public func prefetch(_ file: FileID, in range: Range<Int>) {
        if !range.isEmpty { files[file.number]?.handle.advise(range, isNeeded: true) }
    }

    public func sync(_ file: FileID) throws(DiskError) {
        let handle = try self.handle(file)
        try syncing(name(file)) { () throws(FileError) in try handle.sync(isDataOnly: true) }
    }

    public func syncDirectory(_ path: String) throws(DiskError) {
        let handle = try checked(path) { () throws(FileError) in try openHandle(path, .directory) }
        try syncing(path) { () throws(FileError) in try handle.sync() }
    }

    /// A failed sync is never `full`: the caller would sync again, and take the lost writes for durable.
    ///
    /// The kernel has then reported the error, so `syncfs` would not report it again either.
    private func syncing(_ path: String, _ call: () throws(FileError) -> Void) throws(DiskError) {
        do throws(FileError) {
            try call()
        } catch {
            sharedSync = .unavailable
            throw .failed(path: path, reason: error.reason)
        }
    }

    /// Many by one call for the whole file system, where that call reports errors (`SyncfsSupport`).
    ///
    /// Each sync of its own waits for a commit of the file system and for the disk's cache; this does so
    /// once. It also writes what others have not synced there, so a few are synced by themselves.
    public func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {
        if files.count + directories.count >= SystemLimits.syncsTogetherMin {
            let isNew = if case .undecided = sharedSync { true } else { false }
            openRoot()
            if case .available(let handle) = sharedSync {
                do throws(DiskError) {
                    return try syncing("") { () throws(FileError) in
                        try handle.syncFileSystem()
                        // `syncfs` can succeed on a file system that was shut down after an error.
                        try handle.sync()
                    }
                } catch {
                    // One that was opened just now may tell of what failed before, in whichever file;
                    // then those asked for tell of themselves.
                    guard isNew else { throw error }
                }
            }
            // Starting all writes first lets the syncs share the file system's commits.
            for file in files { try handle(file).beginWriteback() }
        }
        for file in files { try sync(file) }
        for directory in directories { try syncDirectory(directory) }
    }

    public func rename(_ source: String, to target: String) throws(DiskError) {
        try checked(source) { () throws(FileError) in
            try FileSystem.move(absolute(source), to: absolute(target))
        }
    }

    public func delete(_ path: String) throws(DiskError) {
        let start = clock.now
        let release = holdBlocks(of: path)
        defer { release?() }
        let size = try checked(path) { () throws(FileError) -> Int? in
            let status = demand == nil ? nil : try FileSystem.status(of: absolute(path))
            return try FileSystem.removeFile(absolute(path)) ? status?.byteCount ?? 0 : nil
        }
        guard let size else { throw .notFound(path: path) }
        pace(after: size, since: start)
    }

    /// Keeps a journal's file open, and returns what has another thread close it.
    ///
    /// The last close of a deleted file frees its blocks, which can take a millisecond per megabyte. That is
    /// not put off on a nearly full disk, where the caller may need the space at once.
    private func holdBlocks(of path: String) -> (() -> Void)? {
        guard case .commit(let offload) = ioClass, let space = try? FileSystem.space(at: root),
            space.availableBytes > SystemLimits.ampleFreeBytes,
            Self.heldCount.load(ordering: .relaxed) < SystemLimits.deletedFilesOpenMax,
            let handle = try? OpenFile(absolute(path), .read)
        else { return nil }
        Self.heldCount.add(1, ordering: .relaxed)
        return {
            offload {
                handle.close()
                SystemDisk.heldCount.subtract(1, ordering: .relaxed)
            }
        }
    }

    private static let heldCount = Atomic(0)

    public func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {
        try checked(path) { () throws(FileError) in
            try FileSystem.removeDirectoryIfEmpty(absolute(path))
        }
    }

    private func absolute(_ path: String) -> String { path.isEmpty ? root : "\(root)/\(path)" }

    private func name(_ file: FileID) -> String { files[file.number]?.name ?? "a closed file" }

    private func handle(_ file: FileID) throws(DiskError) -> OpenFile {
        guard let handle = files[file.number]?.handle else {
            throw .failed(path: "a closed file", reason: "it is not open")
        }
        return handle
    }

    /// For whatever reads the file or changes it, but for `append`.
    private func plainHandle(_ file: FileID) throws(DiskError) -> OpenFile {
        let handle = try self.handle(file)
        blockWriter?.leave(handle)
        return handle
    }

    private func using<Value>(
        _ file: FileID,
        _ call: (OpenFile) throws(FileError) -> Value
    ) throws(DiskError) -> Value {
        let handle = try plainHandle(file)
        return try checked(name(file)) { () throws(FileError) in try call(handle) }
    }

    private func checked<Value>(
        _ path: @autoclosure () -> String,
        _ call: () throws(FileError) -> Value
    ) throws(DiskError) -> Value {
        do throws(FileError) {
            return try call()
        } catch {
            throw DiskError(error, at: path())
        }
    }
}

extension DiskError {
    /// `path` is relative to the disk's root.
    fileprivate init(_ error: FileError, at path: String) {
        self =
            switch error.code {
            case ENOENT: .notFound(path: path)
            case EEXIST: .alreadyExists(path: path)
            case ENOSPC, EDQUOT: .full(path: path)
            default: .failed(path: path, reason: error.reason)
            }
    }
}

extension ArraySlice<ByteSlice> {
    /// Removes the first `byteCount` bytes, or all if there are fewer, and returns them.
    fileprivate mutating func removeBytes(upTo byteCount: Int) -> [ByteSlice] {
        var taken: [ByteSlice] = []
        var room = byteCount
        while room > 0, let slice = first {
            guard slice.count <= room else {
                self[startIndex] = slice[room..<slice.count]
                return taken + [slice[0..<room]]
            }
            taken.append(removeFirst())
            room -= slice.count
        }
        return taken
    }
}
