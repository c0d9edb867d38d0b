internal import Glibc
internal import MartletHost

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

    /// Explains why a call failed.
    init(_ error: FileError) {
        let traced: PathProblem? =
            switch error.code {
            case EROFS: .readOnly
            case ENOSPC, EDQUOT: .noSpace
            case ENOENT, ENOTDIR, EACCES: Self.trace(error.path, code: error.code)
            default: nil
            }
        self = traced ?? .other(error.path, reason: error.reason)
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

    /// Follows `path` up to the first component that cannot be inspected.
    private static func trace(_ path: String, code: Int32) -> PathProblem? {
        var reached = base(of: path)
        for prefix in prefixes(of: path) {
            guard let status = try? FileSystem.status(of: prefix) else {
                guard let target = try? FileSystem.target(ofLink: prefix) else { break }
                if code == ENOENT { return .danglingLink(prefix, target: target) }
                return trace(base(of: target) == "/" ? target : "\(reached)/\(target)", code: code)
            }
            if code == ENOTDIR, status.kind != .directory { return .notADirectory(prefix) }
            reached = prefix
        }
        guard code == EACCES, let status = try? FileSystem.status(of: reached) else { return nil }
        return .permissionDenied(
            reached,
            owner: status.owner,
            group: status.group,
            mode: status.permissions
        )
    }
}
