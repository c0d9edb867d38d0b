internal import MartletHost
public import MartletModel

/// A data directory that is filled before a node starts on it.
///
/// Its `node.json` is written last: what breaks off before leaves a directory on which no node
/// starts.
public final class NewDataDirectory: Sendable {
    private let path: String
    private let lock: any DirectoryFile

    private init(_ path: String, lock: any DirectoryFile) {
        self.path = path
        self.lock = lock
    }

    /// Makes the directory if need be, and locks it; only `lost+found` may be in it.
    public static func make(_ path: String) throws(DataDirectoryError) -> NewDataDirectory {
        try DataDirectory.make(path)
        let names = try DataDirectory.names(in: path)
        guard names.allSatisfy({ $0 == DataDirectory.lostAndFound }) else { throw .notEmpty(path) }
        return NewDataDirectory(path, lock: try DataDirectory.take("\(path)/lock", in: path))
    }

    /// Deletes what was written since ``make(_:)``; what cannot be deleted stays.
    public func discardContents() {
        FileSystem.discardContents(of: path, except: [DataDirectory.lostAndFound])
    }

    /// Says whose it is; `origin` names what it was restored from.
    public func belong(
        to cluster: ClusterID,
        node: NodeID,
        name: String,
        origin: String,
        members: String? = nil,
        keys: DirectoryKeys? = nil
    ) throws(DataDirectoryError) {
        var identity = NodeIdentity(cluster: cluster, node: node, name: name, boots: 0)
        identity.origin = origin
        identity.dataKey = keys?.active
        try keys?.writeKeyring(in: path)
        identity.record(members: members)
        try DataDirectory.write(identity.text, to: "\(path)/node.json", in: path)
    }
}
