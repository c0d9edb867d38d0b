/// Why a file is not a usable snapshot of etcd; no case names a key, a value or a user.
public enum EtcdSnapshotError: Error, Sendable, Equatable, CustomStringConvertible {
    case truncated

    /// The trailing SHA-256 digest does not match.
    case damaged

    /// A bbolt database without etcd's buckets.
    case notEtcd

    case malformed(String)

    /// A read failed, which says nothing about the content.
    case unreadable(String)

    public var description: String {
        switch self {
        case .truncated: "the file is truncated, or part of it cannot be read"
        case .damaged: "its SHA-256 digest does not match: the file is corrupt or truncated"
        case .unreadable(let reason): "the file cannot be read: \(reason)"
        case .notEtcd: "it is a bbolt database, but not etcd's"
        case .malformed(let reason): "its content is malformed: \(reason)"
        }
    }
}
