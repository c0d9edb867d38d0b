internal import MartletSystemEnvironment

extension PathProblem {
    var cause: String {
        switch self {
        case .danglingLink(let link, let target):
            return "\(link) is a symbolic link to \(target), which does not exist"
        case .notADirectory(let path): return "\(path) is not a directory"
        case .permissionDenied(let path, let owner, let group, let mode):
            let process = Self.processIdentity
            return "permission denied: \(path) has owner \(owner), group \(group) and mode "
                + "\(String(mode, radix: 8)), and this process runs as user \(process.user), "
                + "group \(process.group)"
        case .readOnly: return "it is on a read-only file system"
        case .noSpace: return "its file system has no free space or inodes, or a quota is exceeded"
        case .tooSmall(let total, let needed):
            return
                "its file system has only \(total >> 10) KiB, and a node needs \(needed >> 20) MiB"
        case .invalidEncoding: return "the path is not valid UTF-8"
        case .other(let path, let reason): return "\(path): \(reason)"
        }
    }

    func fix(for directory: String) -> String {
        switch self {
        case .danglingLink: "mount or create the link's target, or correct the link"
        case .notADirectory: "move that file away, or use another --data-dir"
        case .permissionDenied(let path, _, _, _)
        where !directory.hasPrefix(path) || path == directory:
            "run as its owner, or give it to this user with chown -R \(Self.processIdentity.user); "
                + "in Kubernetes, set securityContext.fsGroup"
        case .permissionDenied:
            "create the data directory for this user and make its parents searchable, or use "
                + "another --data-dir"
        case .readOnly:
            "mount it read-write (with systemd, add it to ReadWritePaths=), or use another --data-dir"
        case .noSpace: "free some space, enlarge the volume, or use another --data-dir"
        case .tooSmall: "enlarge the volume, lower --shards, or use another --data-dir"
        case .invalidEncoding: "rename the directory, or pass a symbolic link to it"
        case .other: "correct the path, or use another --data-dir"
        }
    }
}
