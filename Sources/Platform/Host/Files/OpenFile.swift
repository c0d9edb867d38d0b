internal import Synchronization

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// An open file or directory, which is closed when the last reference goes.
///
/// Reads and writes continue after short transfers and interruptions. A write counts only after `sync`,
/// which reports every error that closing could, so the result of close(2) is not needed.
public final class OpenFile: Sendable {
    public enum Mode: Sendable, Equatable {
        case read
        case directory
        case readWrite

        /// For reading and writing; a file that is missing is created with these permissions.
        case openOrCreate(permissions: UInt32)

        /// For reading and writing; fails with EEXIST if the name is taken.
        case create(permissions: UInt32)

        var arguments: (flags: Int32, permissions: mode_t) {
            switch self {
            case .read: (O_RDONLY, 0)
            case .directory: (O_RDONLY | O_DIRECTORY, 0)
            case .readWrite: (O_RDWR, 0)
            case .openOrCreate(let permissions): (O_RDWR | O_CREAT, mode_t(permissions))
            case .create(let permissions): (O_RDWR | O_CREAT | O_EXCL, mode_t(permissions))
            }
        }
    }

    /// The errors of a file system that does not let root change owners or modes.
    private static let refusals = [EPERM, EACCES, EINVAL, ENOTSUP, ENOSYS]

    public let descriptor: Int32
    public let path: String
    private let needsClosing: Atomic<Bool>

    /// The error of the first sync that failed, or zero.
    private let syncFailure = Atomic<Int32>(0)

    private init(descriptor: Int32, path: String, isOwned: Bool) {
        self.descriptor = descriptor
        self.path = path
        needsClosing = Atomic(isOwned)
    }

    public convenience init(_ path: String, _ mode: Mode) throws(FileError) {
        if mode != .read, let entry = try ServiceFiles.entry(at: path, for: "open") {
            let file = try entry.open(mode)
            file.needsClosing.store(false, ordering: .relaxed)
            self.init(descriptor: file.descriptor, path: path, isOwned: true)
            return
        }
        let (flags, permissions) = mode.arguments
        let descriptor = try FileError.check("open", path) {
            open(path, flags | O_CLOEXEC, permissions)
        }
        self.init(descriptor: descriptor, path: path, isOwned: true)
    }

    /// Calls openat(2); `path` is for messages.
    convenience init(
        _ name: String,
        in folder: Int32,
        flags: Int32,
        permissions: mode_t = 0,
        path: String
    ) throws(FileError) {
        let descriptor = try FileError.check("open", path) {
            openat(folder, name, flags | O_CLOEXEC, permissions)
        }
        self.init(descriptor: descriptor, path: path, isOwned: true)
    }

    /// Uses a descriptor that something else closes, such as that of standard input.
    public convenience init(borrowing descriptor: Int32, name: String) {
        self.init(descriptor: descriptor, path: name, isOwned: false)
    }

    deinit { close() }

    /// Closes the file on the calling thread; it must not be used afterwards.
    public func close() {
        // The descriptor is released even if the call fails, so repeating it could close another file.
        if needsClosing.exchange(false, ordering: .relaxed) { closeDescriptor(descriptor) }
    }

    /// Returns a second descriptor for the same file.
    public func duplicate() throws(FileError) -> OpenFile {
        let copy = try FileError.check("open", path) { fcntl(descriptor, F_DUPFD_CLOEXEC, 0) }
        return OpenFile(descriptor: copy, path: path, isOwned: true)
    }

    public func status() throws(FileError) -> FileStatus {
        var status = stat()
        try FileError.check("inspect", path) { fstat(descriptor, &status) }
        return FileStatus(status)
    }

    public func space() throws(FileError) -> FileSystemSpace {
        var status = statvfs()
        try FileError.check("inspect", path) { fstatvfs(descriptor, &status) }
        return FileSystemSpace(status)
    }

    /// Fills `buffer` from `offset`, and returns the count, which is less only where the file ends.
    public func read(
        into buffer: UnsafeMutableRawBufferPointer,
        at offset: Int
    ) throws(FileError) -> Int {
        var done = 0
        while done < buffer.count, let base = buffer.baseAddress {
            let count = try FileError.check("read", path) {
                pread(descriptor, base + done, buffer.count - done, off_t(offset + done))
            }
            if count == 0 { break }
            done += count
        }
        return done
    }

    /// Returns `count` bytes from `offset`, or fewer only where the file ends.
    public func read(at offset: Int, count: Int) throws(FileError) -> [UInt8] {
        // Otherwise the count would be written to the empty array that all threads share.
        guard count > 0 else { return [] }
        var failure: FileError?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
            do throws(FileError) {
                filled = try read(into: .init(start: buffer.baseAddress, count: count), at: offset)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return bytes
    }

    /// Returns the next bytes as soon as there are any, or none at the end; this also works on pipes.
    public func readNext(bytesMax: Int) throws(FileError) -> ArraySlice<UInt8> {
        var chunk = [UInt8](repeating: 0, count: bytesMax)
        let count = try FileError.check("read", path) { readDescriptor(descriptor, &chunk) }
        return chunk.prefix(count)
    }

    /// Moves the position of `readNext` in a regular file by `distance` bytes.
    public func seek(by distance: Int) throws(FileError) {
        _ = try FileError.check("seek", path) { lseek(descriptor, off_t(distance), SEEK_CUR) }
    }

    /// Returns the rest of the file; the error `isTooLarge` if that exceeds `bytesMax`.
    public func readToEnd(bytesMax: Int) throws(FileError) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count <= bytesMax {
            let chunk = try readNext(bytesMax: FileLimits.bytesReadAtOnce)
            if chunk.isEmpty { return bytes }
            bytes += chunk
        }
        throw FileError("read", path, code: EFBIG)
    }

    /// Writes all of `buffer` at `offset`.
    public func write(_ buffer: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
        var done = 0
        while done < buffer.count, let base = buffer.baseAddress {
            let count = try FileError.check("write", path) {
                pwrite(descriptor, base + done, buffer.count - done, off_t(offset + done))
            }
            guard count > 0 else { throw FileError("write", path, code: EIO) }
            done += count
        }
    }

    public func write(bytes: [UInt8], at offset: Int) throws(FileError) {
        try bytes.withUnsafeBytes { buffer in
            Result { () throws(FileError) in try write(buffer, at: offset) }
        }.get()
    }

    public func truncate(to byteCount: Int) throws(FileError) {
        try FileError.check("truncate", path) { ftruncate(descriptor, off_t(byteCount)) }
    }

    /// Makes the contents durable, and unless `isDataOnly` also metadata that reading does not need.
    ///
    /// After one failure, every later sync fails too: the kernel reports lost writes only once
    /// (Rebello et al., ATC '20).
    public func sync(isDataOnly: Bool = false) throws(FileError) {
        let earlier = syncFailure.load(ordering: .relaxed)
        guard earlier == 0 else { throw FileError("sync", path, code: earlier) }
        do throws(FileError) {
            try FileError.check("sync", path) { () -> Int32 in
                #if canImport(Glibc)
                if isDataOnly { return fdatasync(descriptor) }
                #endif
                return fsync(descriptor)
            }
        } catch {
            syncFailure.store(error.code, ordering: .relaxed)
            throw error
        }
    }

    /// If the process is root, gives the file the owner and group of `folder`.
    ///
    /// In a folder that root shares with a group, it also lets that group write, whatever the umask.
    public func inheritOwner(from folder: OpenFile) throws(FileError) {
        guard geteuid() == 0 else { return }
        let (own, wanted) = (try status(), try folder.status())
        if wanted.owner == 0, wanted.group != 0, wanted.permissions & 0o020 != 0 {
            try FileSystem.attempt("change the mode of", path, tolerating: Self.refusals) {
                fchmod(descriptor, mode_t(own.permissions | (own.permissions & 0o700) >> 3))
            }
        }
        guard own.owner != wanted.owner || own.group != wanted.group else { return }
        try give(to: wanted.owner, group: wanted.group)
    }

    /// Does nothing where root may not change owners, as on NFS with root squashing.
    func give(to user: UInt32, group: UInt32) throws(FileError) {
        try FileSystem.attempt("change the owner of", path, tolerating: Self.refusals) {
            fchown(descriptor, user, group)
        }
    }

    /// Takes the file's exclusive lock, until it is closed; returns false if another holds it.
    @discardableResult
    public func lock(waits: Bool) throws(FileError) -> Bool {
        try lock(LOCK_EX | (waits ? 0 : LOCK_NB))
    }

    /// Takes a shared lock, until the file and its duplicates are closed; false if that would wait.
    public func lockShared() throws(FileError) -> Bool { try lock(LOCK_SH | LOCK_NB) }

    private func lock(_ operation: Int32) throws(FileError) -> Bool {
        do throws(FileError) {
            try FileError.check("lock", path) { flock(descriptor, operation) }
            return true
        } catch {
            guard error.code == EWOULDBLOCK else { throw error }
            return false
        }
    }
}

// The entries of a directory. No call follows a symbolic link, so nothing outside it is reachable.
extension OpenFile {
    public func openEntry(_ name: String, _ mode: Mode) throws(FileError) -> OpenFile {
        let (flags, permissions) = mode.arguments
        // Without O_NONBLOCK, opening a named pipe would wait forever.
        return try OpenFile(
            name,
            in: descriptor,
            flags: flags | O_NOFOLLOW | O_NONBLOCK,
            permissions: permissions,
            path: "\(path)/\(name)"
        )
    }

    /// Returns nil if there is no such entry.
    public func status(ofEntry name: String) throws(FileError) -> FileStatus? {
        var status = stat()
        let exists = try FileSystem.attempt("inspect", "\(path)/\(name)", tolerating: [ENOENT]) {
            fstatat(descriptor, name, &status, AT_SYMLINK_NOFOLLOW)
        }
        return exists ? FileStatus(status) : nil
    }

    /// Does nothing if the name is taken, or if this directory has been removed.
    public func createDirectory(_ name: String, permissions: UInt32) throws(FileError) {
        try FileSystem.attempt("create", "\(path)/\(name)", tolerating: [EEXIST, ENOENT]) {
            mkdirat(descriptor, name, mode_t(permissions))
        }
    }

    /// Replaces `target` if it exists.
    public func renameEntry(_ name: String, to target: String) throws(FileError) {
        try FileError.check("rename", "\(path)/\(name)") {
            renameat(descriptor, name, descriptor, target)
        }
    }

    /// Returns false if there is no such entry, or if it is a directory.
    public func removeFile(_ name: String) throws(FileError) -> Bool {
        try FileSystem.attempt("delete", "\(path)/\(name)", tolerating: [ENOENT, EISDIR]) {
            unlinkat(descriptor, name, 0)
        }
    }

    /// Tidies up an empty directory, and returns false if it stays for any reason.
    public func discardDirectory(_ name: String) -> Bool {
        unlinkat(descriptor, name, AT_REMOVEDIR) == 0
    }
}

// Inside `OpenFile`, its methods hide the system calls of the same names.
private func closeDescriptor(_ descriptor: Int32) { close(descriptor) }

private func readDescriptor(_ descriptor: Int32, _ bytes: inout [UInt8]) -> Int {
    let count = bytes.count
    return read(descriptor, &bytes, count)
}
