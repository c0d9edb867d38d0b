public import MartletBytes
internal import MartletCPosix
public import MartletEnvironment
internal import Glibc
internal import MartletModel
internal import Synchronization

/// The real disk, below one data directory.
///
/// For one thread at a time: open files are in a table of its own. Several may stand on the same
/// directory, one a thread.
public final class SystemDisk: Disk {
    private let root: String
    private var descriptors: [Int: Int32] = [:]
    private var names: [Int: String] = [:]
    private var nextNumber = 0

    /// Of the root, since before the first write: only then does `syncfs` tell of all that failed.
    private var rootDescriptor: Int32 = -1
    private var isSyncfsReliable = false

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

    /// How the calls share the device with those of the node's other threads (ADR 76).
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

    /// Failed syncs of slices, by file: the kernel reports each only once, but `sync` must fail too.
    private var syncFailures: [Int: DiskError] = [:]

    /// A `write` that would go below `floor` fails as if the disk were full.
    public init(root: String, floor: SpaceFloor? = nil, as ioClass: IOClass = .foreground) {
        self.ioClass = ioClass
        self.root = root
        self.floor = floor
    }

    deinit {
        for descriptor in descriptors.values { Glibc.close(descriptor) }
        if rootDescriptor >= 0 { Glibc.close(rootDescriptor) }
    }

    public func list(_ directory: String) throws(DiskError) -> [String] {
        let descriptor = openDescriptor(directory, O_RDONLY | O_DIRECTORY)
        guard descriptor >= 0 else {
            if errno == ENOENT { return [] }
            throw failure(directory)
        }
        guard let stream = fdopendir(descriptor) else {
            defer { Glibc.close(descriptor) }
            throw failure(directory)
        }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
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
        // Mostly it is there, and seldom its parents are not.
        if mkdir(absolute(path), 0o700) == 0 {
            changed.insert(path.split(separator: "/").dropLast().joined(separator: "/"))
            return
        }
        guard errno != EEXIST else { return }
        guard errno == ENOENT else { throw failure(path) }
        var made = ""
        for part in path.split(separator: "/") {
            let parent = made
            made = made.isEmpty ? String(part) : "\(made)/\(part)"
            if mkdir(absolute(made), 0o700) == 0 {
                changed.insert(parent)
            } else if errno != EEXIST {
                throw failure(made)
            }
        }
    }

    public func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        let flags =
            switch mode {
            case .read: O_RDONLY
            case .readWrite, .reopen: O_RDWR
            case .create: O_RDWR | O_CREAT | O_EXCL
            }
        if mode != .read { openRoot() }
        let descriptor = openDescriptor(path, flags)
        guard descriptor >= 0 else { throw failure(path) }
        if case .readWrite = mode { forgetCache(of: descriptor) }
        nextNumber += 1
        descriptors[nextNumber] = descriptor
        names[nextNumber] = path
        return FileID(nextNumber)
    }

    private func openRoot() {
        guard rootDescriptor < 0 else { return }
        rootDescriptor = openDescriptor("", O_RDONLY | O_DIRECTORY)
        isSyncfsReliable = rootDescriptor >= 0 && SyncfsSupport.isReliable(on: rootDescriptor)
    }

    private func openDescriptor(_ path: String, _ flags: Int32) -> Int32 {
        Descriptors.acquire { martlet_open(absolute(path), flags, 0o600) }
    }

    /// Clean pages are read anew, from the disk.
    ///
    /// After a failed sync the kernel may keep pages as clean that never reached the disk; a program
    /// that restarts would recover from them what is lost (Rebello et al., ATC '20). An advice only:
    /// there is nothing to do if it is not taken.
    private func forgetCache(of descriptor: Int32) {
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
    }

    public func close(_ file: FileID) {
        names[file.number] = nil
        syncFailures[file.number] = nil
        guard let descriptor = descriptors.removeValue(forKey: file.number) else { return }
        blockWriter?.leave(descriptor)
        Glibc.close(descriptor)
    }

    public func size(of file: FileID) throws(DiskError) -> Int {
        var status = stat()
        guard fstat(try descriptor(file), &status) == 0 else { throw failure(name(file)) }
        return Int(status.st_size)
    }

    public func read(
        _ file: FileID,
        at offset: Int,
        count: Int
    ) throws(DiskError) -> [UInt8] {
        let descriptor = try plainDescriptor(file)
        // Or the count would be written to the empty array that all threads share.
        guard count > 0 else { return [] }
        let start = clock.now
        var failed = false
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
            while filled < count {
                let length = pread(
                    descriptor,
                    buffer.baseAddress.map { $0 + filled },
                    count - filled,
                    offset + filled
                )
                if length == 0 { return }
                if length > 0 {
                    filled += length
                } else if errno != EINTR {
                    failed = true
                    return
                }
            }
        }
        guard !failed else { throw failure(name(file)) }
        pace(after: bytes.count, since: start)
        return bytes
    }

    public func share(_ file: FileID) -> SharedFile? {
        guard let own = try? plainDescriptor(file) else { return nil }
        let count = Self.sharedCount.add(1, ordering: .relaxed).newValue
        let descriptor = count <= Self.sharedMax ? fcntl(own, F_DUPFD_CLOEXEC, 0) : -1
        guard descriptor >= 0 else {
            Self.sharedCount.subtract(1, ordering: .relaxed)
            return nil
        }
        return SharedFile(descriptor: descriptor) {
            Glibc.close($0)
            Self.sharedCount.subtract(1, ordering: .relaxed)
        }
    }

    private static let sharedCount = Atomic(0)
    private static let sharedMax = Descriptors.budget.sharedFiles

    public func write(
        _ file: FileID,
        at offset: Int,
        _ slices: [ByteSlice]
    ) throws(DiskError) {
        try checkFloor(writing: slices, to: file)
        var writer = VectorWriter(descriptor: try plainDescriptor(file), offset: offset)
        var rest = slices[...]
        while !rest.isEmpty, let demand {
            let piece = rest.removeBytes(upTo: pacer.sliceByteCount(under: demand))
            let (start, count) = (clock.now, piece.reduce(0) { $0 + $1.count })
            guard writer.write(piece) else { throw failure(name(file)) }
            try drain(file, afterWriting: count, under: demand)
            pace(after: count, since: start)
        }
        guard writer.write(Array(rest)) else { throw failure(name(file)) }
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
        let descriptor = try descriptor(file)
        guard pacer.needsSync(afterWriting: count, under: demand) else {
            // The slice may end in another file.
            if count >= Limits.earlyWritebackBytesMin { martlet_begin_writing(descriptor) }
            return
        }
        let start = clock.now
        guard fdatasync(descriptor) == 0 else {
            // Never `full`, after which the caller would go on using the file.
            let reason = String(cString: strerror(errno))
            syncFailures[file.number] = .failed(path: name(file), reason: reason)
            throw .failed(path: name(file), reason: reason)
        }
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
        var status = statvfs()
        guard fstatvfs(try descriptor(file), &status) == 0, status.f_blocks > 0 else { return }
        let needed = slices.reduce(floor.byteCount) { $0 + $1.count }
        if status.f_bavail * status.f_frsize < needed { throw .full(path: name(file)) }
    }

    public func append(_ file: FileID, at offset: Int, _ slices: [ByteSlice]) throws(DiskError) {
        let writer = blockWriter ?? BlockWriter()
        blockWriter = writer
        guard writer.write(slices, to: try descriptor(file), at: offset) else {
            throw failure(name(file))
        }
    }

    public func uncache(_ file: FileID, byteCount: Int) {
        // The page in which the file ends would have to be read for the next write.
        let length = byteCount - byteCount % Limits.uncachedBytesStep
        guard length > 0, let descriptor = descriptors[file.number] else { return }
        posix_fadvise(descriptor, 0, length, POSIX_FADV_DONTNEED)
    }

    /// Writes zeros, and does not only reserve space.
    ///
    /// Overwriting them later changes no metadata, which makes a sync a third cheaper. The
    /// reservation comes first, so that a full disk is found at once.
    public func zeroFill(_ file: FileID, to size: Int) throws(DiskError) {
        var offset = try self.size(of: file)
        try reserve(file, to: size)
        while offset < size {
            let count = min(Limits.zeroBytesPerWrite, size - offset)
            let (wholes, rest) = count.quotientAndRemainder(dividingBy: Self.zeros.count)
            var slices = [ByteSlice](repeating: Self.zeros, count: wholes)
            if rest > 0 { slices.append(Self.zeros[0..<rest]) }
            try write(file, at: offset, slices)
            offset += count
        }
        // Or the next sync, of whichever file, would wait for all of them at once.
        martlet_begin_writing(try descriptor(file))
    }

    public func reserve(_ file: FileID, to size: Int) throws(DiskError) {
        let start = try self.size(of: file)
        guard start < size else { return }
        let code = posix_fallocate(try plainDescriptor(file), start, size - start)
        guard code != EOPNOTSUPP, code != EINVAL else { return try truncate(file, to: size) }
        guard code == 0 else {
            errno = code
            throw failure(name(file))
        }
    }

    /// One block of zeros, written again and again: as many as a file takes would be memory to fill.
    private static let zeros = ByteSlice([UInt8](repeating: 0, count: Limits.zeroBlockBytes))

    public func truncate(_ file: FileID, to size: Int) throws(DiskError) {
        guard ftruncate(try plainDescriptor(file), size) == 0 else { throw failure(name(file)) }
    }

    public func punchHole(_ file: FileID, in range: Range<Int>) throws(DiskError) -> Bool {
        let descriptor = try plainDescriptor(file)
        let step = Limits.freedBytesPerCall
        var offset = range.lowerBound
        while offset < range.upperBound {
            let (start, end) = (clock.now, min(range.upperBound, (offset / step + 1) * step))
            guard martlet_punch_hole(descriptor, offset, end - offset) == 0 else {
                if errno == EINTR { continue }
                if errno == EOPNOTSUPP || errno == ENOSYS || errno == EINVAL { return false }
                throw failure(name(file))
            }
            pace(after: end - offset, since: start)
            offset = end
        }
        return true
    }

    public func prefetch(_ file: FileID, in range: Range<Int>) {
        guard !range.isEmpty, let descriptor = descriptors[file.number] else { return }
        posix_fadvise(descriptor, range.lowerBound, range.count, POSIX_FADV_WILLNEED)
    }

    public func sync(_ file: FileID) throws(DiskError) {
        if let failure = syncFailures[file.number] { throw failure }
        guard fdatasync(try descriptor(file)) == 0 else { throw failure(name(file)) }
    }

    public func syncDirectory(_ path: String) throws(DiskError) {
        let descriptor = openDescriptor(path, O_RDONLY | O_DIRECTORY)
        guard descriptor >= 0 else { throw failure(path) }
        defer { Glibc.close(descriptor) }
        guard fsync(descriptor) == 0 else { throw failure(path) }
    }

    /// Many by one call for the whole file system, where that call reports errors (`SyncfsSupport`).
    ///
    /// Each sync of its own waits for a commit of the file system and for the disk's cache; this does so
    /// once. It also writes what others have not synced there, so a few are synced by themselves.
    public func sync(_ files: [FileID], _ directories: [String]) throws(DiskError) {
        if syncFailures.isEmpty, files.count + directories.count >= Limits.syncsTogetherMin {
            let isNew = rootDescriptor < 0
            openRoot()
            if isSyncfsReliable {
                // `syncfs` can succeed on a file system that was shut down after an error.
                if martlet_sync_all(rootDescriptor) == 0, fsync(rootDescriptor) == 0 { return }
                // One that was opened just now may tell of what failed before, in whichever file; then
                // those asked for tell of themselves.
                guard isNew else { throw failure("") }
            }
            // Starting all writes first lets the syncs share the file system's commits.
            for file in files { martlet_begin_writing(try descriptor(file)) }
        }
        for file in files { try sync(file) }
        for directory in directories { try syncDirectory(directory) }
    }

    public func rename(_ source: String, to target: String) throws(DiskError) {
        guard Glibc.rename(absolute(source), absolute(target)) == 0 else { throw failure(source) }
    }

    public func delete(_ path: String) throws(DiskError) {
        var status = stat()
        let size = demand != nil && stat(absolute(path), &status) == 0 ? Int(status.st_size) : 0
        let start = clock.now
        let release = holdBlocks(of: path)
        defer { release?() }
        guard unlink(absolute(path)) == 0 else { throw failure(path) }
        pace(after: size, since: start)
    }

    /// Keeps a journal's file open, and returns what has another thread close it.
    ///
    /// The last close of a deleted file frees its blocks, which can take a millisecond per megabyte. That is
    /// not put off on a nearly full disk, where the caller may need the space at once.
    private func holdBlocks(of path: String) -> (() -> Void)? {
        var space = statvfs()
        guard case .commit(let offload) = ioClass, statvfs(root, &space) == 0,
            space.f_bavail * space.f_frsize > Limits.ampleFreeBytes,
            Self.heldCount.load(ordering: .relaxed) < Limits.deletedFilesOpenMax,
            case let descriptor = martlet_open(absolute(path), O_RDONLY, 0), descriptor >= 0
        else { return nil }
        Self.heldCount.add(1, ordering: .relaxed)
        return {
            offload {
                Glibc.close(descriptor)
                SystemDisk.heldCount.subtract(1, ordering: .relaxed)
            }
        }
    }

    private static let heldCount = Atomic(0)

    public func deleteDirectoryIfEmpty(_ path: String) throws(DiskError) {
        guard rmdir(absolute(path)) == 0 || errno == ENOENT || errno == ENOTEMPTY else {
            throw failure(path)
        }
    }

    private func absolute(_ path: String) -> String { path.isEmpty ? root : "\(root)/\(path)" }

    private func name(_ file: FileID) -> String { names[file.number] ?? "a closed file" }

    private func descriptor(_ file: FileID) throws(DiskError) -> Int32 {
        guard let descriptor = descriptors[file.number] else {
            throw .failed(path: "a closed file", reason: "it is not open")
        }
        return descriptor
    }

    /// For whatever reads the file or changes it, but for `append`.
    private func plainDescriptor(_ file: FileID) throws(DiskError) -> Int32 {
        let descriptor = try descriptor(file)
        blockWriter?.leave(descriptor)
        return descriptor
    }

    /// What errno says of the call that has just failed.
    private func failure(_ path: String) -> DiskError {
        switch errno {
        case ENOENT: .notFound(path: path)
        case EEXIST: .alreadyExists(path: path)
        case ENOSPC, EDQUOT: .full(path: path)
        default: .failed(path: path, reason: String(cString: strerror(errno)))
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
