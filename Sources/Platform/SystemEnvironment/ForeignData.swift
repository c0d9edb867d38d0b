internal import MartletHost

/// Evidence that a directory holds another system's data, which a node would silently ignore.
public struct ForeignData: Sendable, Equatable {
    /// The name of the system, such as `etcd`.
    public let system: String

    /// The entry that identifies it, relative to the directory.
    public let marker: String

    /// A trailing slash matches only a directory.
    private static let markers: KeyValuePairs<String, [String]> = [
        "etcd": ["member/", "snap/db"],
        "Kafka": [
            "meta.properties", "__cluster_metadata-0/", "recovery-point-offset-checkpoint",
        ],
        "ZooKeeper": ["version-2/"],
        "Redpanda": ["redpanda/controller/"],
        "Consul or Vault": ["raft/raft.db"],
        "PostgreSQL": ["PG_VERSION"],
    ]

    /// Looks for known layouts only: unrelated entries such as `lost+found` or certificates are fine.
    public static func find(in path: String) throws(DataDirectoryError) -> ForeignData? {
        try DataDirectory.checked(in: path) { () throws(FileError) -> ForeignData? in
            for (system, markers) in markers {
                for marker in markers
                where try isReachable("\(path)/\(marker)") {
                    return ForeignData(system: system, marker: marker)
                }
            }
            return nil
        }
    }

    private static func isReachable(_ path: String) throws(FileError) -> Bool {
        do throws(FileError) {
            return try DataDirectory.fileSystem.status(of: path) != nil
        } catch {
            guard error.isUnreachable else { throw error }
            return false
        }
    }
}
