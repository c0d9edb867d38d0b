internal import MartletModel

/// The origin of a keyspace's initial content, which limits its revisions and versions.
///
/// Writes count on from imported numbers. Each limit is therefore 2^61 below the next: a client's import
/// can always be restored from a backup, and a restored keyspace can always be loaded from a snapshot.
public enum ImportOrigin: Sendable {
    case client

    /// The restore of a cluster backup, or of a data directory from a snapshot file.
    case restore

    /// The highest revision, version of a key, and revision of the users and roles.
    var numberMax: Int64 {
        switch self {
        case .client: 1 << 61
        case .restore: 1 << 62
        }
    }

    /// Whether all numbers of `keyspace` are within the limit; it visits every version.
    public func admits(_ keyspace: Keyspace) -> Bool {
        var highest = keyspace.revision.number
        keyspace.history.log.visit(from: nil, to: nil) { _, version in
            highest = max(highest, version.version)
            return true
        }
        return highest <= numberMax && keyspace.access.revision <= numberMax
    }
}
