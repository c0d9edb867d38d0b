#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// File system calls by path.
///
/// Each gives a complete answer or throws (docs/design/journal.md).
///
/// Only ENOENT means that something is absent, and a listing or a read that fails midway is an error.
public enum FileSystem {
    /// Returns nil if there is no such entry.
    public static func status(
        of path: String,
        followsLinks: Bool = true
    ) throws(FileError) -> FileStatus? {
        var status = stat()
        let exists = try attempt("inspect", path, tolerating: [ENOENT]) {
            followsLinks ? stat(path, &status) : lstat(path, &status)
        }
        return exists ? FileStatus(status) : nil
    }

    /// Like `status`, but also nil for a path that `FileError.isUnreachable`.
    ///
    /// This is for choosing among candidate paths, never for deciding that data does not exist.
    public static func statusIfReachable(of path: String) throws(FileError) -> FileStatus? {
        do throws(FileError) {
            return try status(of: path)
        } catch {
            guard error.isUnreachable else { throw error }
            return nil
        }
    }

    /// Returns `path` if it exists, or else its nearest ancestor that does.
    public static func nearestExisting(_ path: String) throws(FileError) -> String {
        guard try status(of: path) == nil, let parent = split(path)?.parent else { return path }
        let end = parent.utf8.lastIndex { $0 != UInt8(ascii: "/") } ?? parent.startIndex
        return try nearestExisting(String(decoding: parent.utf8[...end], as: UTF8.self))
    }

    /// Throws unless this process may read the entry, and write it if `toWrite`.
    public static func checkAccess(to path: String, toWrite: Bool = false) throws(FileError) {
        try FileError.check("access", path) {
            faccessat(AT_FDCWD, path, toWrite ? R_OK | W_OK : R_OK, AT_EACCESS)
        }
    }

    public static func space(at path: String) throws(FileError) -> FileSystemSpace {
        var status = statvfs()
        try FileError.check("inspect", path) { statvfs(path, &status) }
        return FileSystemSpace(status)
    }

    /// Returns all names in a directory, sorted; a missing directory is an error.
    public static func list(_ path: String) throws(FileError) -> [String] {
        var opened = opendir(path)
        while opened == nil, errno == EINTR { opened = opendir(path) }
        guard let stream = opened else { throw FileError("list", path, code: errno) }
        defer { closedir(stream) }
        var names: [String] = []
        while true {
            // The end and a failure both return NULL, and only a failure sets errno.
            errno = 0
            guard let entry = readdir(stream) else {
                let code = errno
                if code == EINTR { continue }
                guard code == 0 else { throw FileError("list", path, code: code) }
                return names.sorted()
            }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
    }

    /// Returns the whole file; the error `isTooLarge` if it exceeds `bytesMax`.
    ///
    /// Pipes work too.
    public static func read(_ path: String, bytesMax: Int) throws(FileError) -> [UInt8] {
        try OpenFile(path, .read).readToEnd(bytesMax: bytesMax)
    }

    /// Like `read`, as UTF-8; returns nil if there is no such file.
    public static func textIfPresent(_ path: String, bytesMax: Int) throws(FileError) -> String? {
        do throws(FileError) {
            return String(decoding: try read(path, bytesMax: bytesMax), as: UTF8.self)
        } catch {
            guard error.isAbsent else { throw error }
            return nil
        }
    }

    /// Writes and syncs a new file, and removes it again if that fails; its name is not synced.
    public static func create(
        _ path: String,
        contents: [UInt8],
        permissions: UInt32
    ) throws(FileError) {
        let file = try OpenFile(path, .create(permissions: permissions))
        do throws(FileError) {
            try file.write(bytes: contents, at: 0)
            try file.sync()
        } catch {
            discard(path)
            throw error
        }
    }

    /// Returns false if the name is taken.
    @discardableResult
    public static func createDirectory(
        _ path: String,
        permissions: UInt32
    ) throws(FileError) -> Bool {
        if let entry = try ServiceFiles.entry(at: path, for: "create") {
            return try entry.createDirectory(permissions: permissions)
        }
        return try attempt("create", path, tolerating: [EEXIST]) {
            mkdir(path, mode_t(permissions))
        }
    }

    /// Creates a directory and its parents, unless they exist; none of them is synced.
    public static func createDirectories(_ path: String, permissions: UInt32) throws(FileError) {
        guard try status(of: path) == nil, let parent = split(path)?.parent else { return }
        try createDirectories(parent, permissions: permissions)
        try createDirectory(path, permissions: permissions)
    }

    /// Creates a directory that only this user can enter, and returns its path: `prefix` and a random suffix.
    public static func createPrivateDirectory(prefix: String) throws(FileError) -> String {
        let path = prefix + String(UInt64.random(in: 0...UInt64.max), radix: 36)
        try FileError.check("create", path) { mkdir(path, 0o700) }
        return path
    }

    /// Makes the names in a directory durable.
    public static func syncDirectory(_ path: String) throws(FileError) {
        try OpenFile(path, .directory).sync()
    }

    /// Replaces `target` if it exists.
    public static func move(_ source: String, to target: String) throws(FileError) {
        let from = try ServiceFiles.entry(at: source, for: "rename")
        let to = try ServiceFiles.entry(at: target, for: "rename")
        defer { withExtendedLifetime((from, to)) {} }
        try FileError.check("rename", source) {
            guard from != nil || to != nil else { return rename(source, target) }
            return renameat(
                from?.folder.descriptor ?? AT_FDCWD,
                from?.name ?? source,
                to?.folder.descriptor ?? AT_FDCWD,
                to?.name ?? target
            )
        }
    }

    /// Returns false if there is no such file.
    @discardableResult
    public static func removeFile(_ path: String) throws(FileError) -> Bool {
        try delete(path, isDirectory: false, tolerating: [ENOENT])
    }

    /// Does nothing if the directory has entries or does not exist.
    public static func removeDirectoryIfEmpty(_ path: String) throws(FileError) {
        _ = try delete(path, isDirectory: true, tolerating: [ENOENT, ENOTEMPTY])
    }

    private static func delete(
        _ path: String,
        isDirectory: Bool,
        tolerating tolerated: [Int32]
    ) throws(FileError) -> Bool {
        do throws(FileError) {
            let entry = try ServiceFiles.entry(at: path, for: "delete")
            defer { withExtendedLifetime(entry) {} }
            try FileError.check("delete", path) {
                guard let entry else { return isDirectory ? rmdir(path) : unlink(path) }
                return unlinkat(entry.folder.descriptor, entry.name, isDirectory ? AT_REMOVEDIR : 0)
            }
            return true
        } catch {
            guard tolerated.contains(error.code) else { throw error }
            return false
        }
    }

    /// Tidies up a temporary file, which stays if that fails.
    public static func discard(_ path: String) { _ = try? removeFile(path) }

    /// Tidies up a temporary directory without following links; what cannot be deleted stays.
    public static func discardTree(_ path: String) {
        guard (try? status(of: path, followsLinks: false))?.kind == .directory else {
            return discard(path)
        }
        discardContents(of: path)
        try? removeDirectoryIfEmpty(path)
    }

    /// Like ``discardTree(_:)``, but keeps the directory itself and the entries named `kept`.
    public static func discardContents(of path: String, except kept: [String] = []) {
        for name in (try? list(path)) ?? [] where !kept.contains(name) {
            discardTree("\(path)/\(name)")
        }
    }

    /// Returns nil if the entry is missing or is not a symbolic link.
    public static func target(ofLink path: String) throws(FileError) -> String? {
        try target(ofLink: path, in: AT_FDCWD)
    }

    static func target(ofLink path: String, in folder: Int32) throws(FileError) -> String? {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
        let isLink = try attempt("read", path, tolerating: [ENOENT, EINVAL]) {
            if folder == AT_FDCWD { return Int32(readlink(path, &buffer, Int(PATH_MAX))) }
            return Int32(readlinkat(folder, path, &buffer, Int(PATH_MAX)))
        }
        return isLink ? text(of: buffer) : nil
    }

    /// Returns the absolute path without symbolic links; components that are unreachable stay as they are.
    public static func resolve(_ path: String) throws(FileError) -> String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX) + 1)
        do throws(FileError) {
            try FileError.check("resolve", path) { realpath(path, &buffer) == nil ? -1 : 0 }
            return text(of: buffer)
        } catch {
            guard error.isUnreachable, let (parent, name) = split(path) else { throw error }
            let base = try resolve(parent)
            if name == "." || name == ".." {
                return name == "." ? base : try resolve(split(base)?.parent ?? "/")
            }
            return base == "/" ? base + name : "\(base)/\(name)"
        }
    }

    /// The absolute path of the working directory.
    public static func currentDirectory() throws(FileError) -> String { try resolve(".") }

    /// Runs a system call, and returns false if it fails with one of the `tolerated` codes.
    @discardableResult
    static func attempt(
        _ operation: String,
        _ path: String,
        tolerating tolerated: [Int32],
        _ call: () -> Int32
    ) throws(FileError) -> Bool {
        do throws(FileError) {
            try FileError.check(operation, path, call)
            return true
        } catch {
            guard tolerated.contains(error.code) else { throw error }
            return false
        }
    }

    /// Splits off the last component; returns nil for the root and the working directory.
    private static func split(_ path: String) -> (parent: String, name: String)? {
        guard path != ".", let name = path.utf8.split(separator: UInt8(ascii: "/")).last else {
            return nil
        }
        let parent = String(decoding: path.utf8[..<name.startIndex], as: UTF8.self)
        return (parent.isEmpty ? "." : parent, String(decoding: name, as: UTF8.self))
    }

    private static func text(of buffer: [CChar]) -> String {
        String(
            decoding: buffer.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) },
            as: UTF8.self
        )
    }
}
