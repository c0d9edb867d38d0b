internal import Glibc

/// Why a path cannot be used, traced to the component that is at fault.
public enum PathProblem: Sendable, Equatable {
    case danglingLink(String, target: String)
    case notADirectory(String)

    /// The entry whose mode denies this process access, with its owner, group and permission bits.
    case permissionDenied(String, owner: UInt32, group: UInt32, mode: UInt32)
    case readOnly
    case noSpace

    /// The file system is too small for a node.
    case tooSmall(totalBytes: Int, neededBytes: Int)

    /// The name was not valid UTF-8, so its original bytes are unknown.
    case invalidEncoding
    case other(String, reason: String)

    /// The effective user and group IDs, which permissions are checked against.
    public static var processIdentity: (user: UInt32, group: UInt32) { (geteuid(), getegid()) }

    /// Explains why a system call on `path` failed with the errno value `code`.
    init(at path: String, code: Int32) {
        let traced: PathProblem? =
            switch code {
            case EROFS: .readOnly
            case ENOSPC, EDQUOT: .noSpace
            case ENOENT, ENOTDIR, EACCES: Self.trace(path, code: code)
            default: nil
            }
        self = traced ?? .other(path, reason: String(cString: strerror(code)))
    }

    /// The paths that lead to `path`, shortest first and ending with itself.
    ///
    /// Split by bytes, because a combining mark forms one character with the slash before it.
    static func prefixes(of path: String) -> [String] {
        let bytes = path.utf8
        return bytes.split(separator: UInt8(ascii: "/"))
            .map { String(decoding: bytes[..<$0.endIndex], as: UTF8.self) }
    }

    /// The directory in which the first component of `path` is looked up.
    static func base(of path: String) -> String { path.utf8.first == UInt8(ascii: "/") ? "/" : "." }

    private static func trace(_ path: String, code: Int32) -> PathProblem? {
        var reached = base(of: path)
        var status = stat()
        for prefix in prefixes(of: path) {
            guard stat(prefix, &status) == 0 else {
                guard let target = target(ofLink: prefix) else { break }
                if code == ENOENT { return .danglingLink(prefix, target: target) }
                return trace(base(of: target) == "/" ? target : "\(reached)/\(target)", code: code)
            }
            if code == ENOTDIR, status.st_mode & S_IFMT != S_IFDIR { return .notADirectory(prefix) }
            reached = prefix
        }
        guard code == EACCES, stat(reached, &status) == 0 else { return nil }
        return .permissionDenied(
            reached,
            owner: status.st_uid,
            group: status.st_gid,
            mode: status.st_mode & 0o7777
        )
    }

    private static func target(ofLink path: String) -> String? {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink(path, &buffer, buffer.count)
        guard count > 0 else { return nil }
        return String(
            decoding: buffer.prefix(count).map { UInt8(truncatingIfNeeded: $0) },
            as: UTF8.self
        )
    }
}
