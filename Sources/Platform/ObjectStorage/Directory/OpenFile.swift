internal import Glibc
internal import MartletBytes

/// An open file or folder, which is closed when the last reference goes.
///
/// Entries are opened relative to their folder and never through a symbolic link, so nothing outside
/// the first folder is reachable.
final class OpenFile: Sendable {
    let descriptor: Int32
    let path: String

    private init(descriptor: Int32, path: String) {
        self.descriptor = descriptor
        self.path = path
    }

    deinit { close(descriptor) }

    /// Opens the folder at `path`, which may be a symbolic link; returns nil if it does not exist.
    static func folder(at path: String) throws(ObjectStoreError) -> OpenFile? {
        let descriptor = Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        let code = errno
        if descriptor >= 0 { return OpenFile(descriptor: descriptor, path: path) }
        if code == ENOENT { return nil }
        throw ObjectStoreError(errno: code, "open", path)
    }

    /// Opens an entry of this folder; returns nil if that fails with one of the `tolerated` errors.
    func open(
        _ name: String,
        _ flags: Int32,
        tolerating tolerated: [Int32]
    )
        throws(ObjectStoreError) -> OpenFile?
    {
        // Without O_NONBLOCK, opening a named pipe would wait forever.
        let opened = openat(descriptor, name, flags | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK, 0o660)
        let code = errno
        if opened >= 0 { return OpenFile(descriptor: opened, path: "\(path)/\(name)") }
        if tolerated.contains(code) { return nil }
        throw ObjectStoreError(errno: code, "open", "\(path)/\(name)")
    }

    /// The status of this file, or of its entry `name`; nil if there is no such entry.
    func status(of name: String? = nil) throws(ObjectStoreError) -> stat? {
        var status = stat()
        let result =
            if let name {
                fstatat(descriptor, name, &status, AT_SYMLINK_NOFOLLOW)
            } else {
                fstat(descriptor, &status)
            }
        let code = errno
        if result == 0 { return status }
        if code == ENOENT { return nil }
        throw ObjectStoreError(errno: code, "inspect", "\(path)/\(name ?? "")")
    }

    /// Returns the bytes in `range`, or nil if the file ends earlier.
    func read(_ range: Range<Int>) throws(ObjectStoreError) -> ByteSlice? {
        var writer = ByteWriter()
        var done = 0
        var code: Int32 = 0
        writer.filled(range.count) { buffer in
            while done < range.count, let base = buffer.baseAddress {
                let count = pread(
                    descriptor,
                    base + done,
                    range.count - done,
                    range.lowerBound + done
                )
                code = count < 0 ? errno : 0
                guard count > 0 || code == EINTR else { return }
                done += max(0, count)
            }
        }
        guard code == 0 else { throw ObjectStoreError(errno: code, "read", path) }
        return done == range.count ? writer.slice : nil
    }

    func write(_ bytes: ByteSlice, at offset: Int) throws(ObjectStoreError) {
        var done = 0
        while done < bytes.count {
            let (count, code) = bytes[done..<bytes.count].withUnsafeBytes {
                (pwrite(descriptor, $0.baseAddress, $0.count, offset + done), errno)
            }
            guard count > 0 || code == EINTR else {
                throw ObjectStoreError(errno: code, "write", path)
            }
            done += max(0, count)
        }
    }

    func sync() throws(ObjectStoreError) {
        guard fsync(descriptor) == 0 else { throw ObjectStoreError(errno: errno, "sync", path) }
    }
}

extension stat {
    var isRegularFile: Bool { st_mode & S_IFMT == S_IFREG }
    var isFolder: Bool { st_mode & S_IFMT == S_IFDIR }
    var modifiedMilliseconds: Int64 {
        Int64(st_mtim.tv_sec) * 1_000 + Int64(st_mtim.tv_nsec) / 1_000_000
    }
}

extension ObjectStoreError {
    /// Describes a system call on `path` that failed with `code`.
    init(errno code: Int32, _ verb: String, _ path: String) {
        let (kind, fix): (Kind, String?) =
            switch code {
            case EACCES, EPERM: (.accessDenied, "give this user write access to the directory")
            case EROFS: (.misconfigured, "use a directory on a writable file system")
            case ENOTDIR, EISDIR, ELOOP, ENAMETOOLONG:
                (.misconfigured, "check the path; files and symbolic links cannot act as folders")
            case ENOSPC, EDQUOT: (.unavailable, "free space on that file system")
            default: (.unavailable, nil)
            }
        self.init(kind, "cannot \(verb) \(path): \(String(cString: strerror(code)))", fix: fix)
    }
}
