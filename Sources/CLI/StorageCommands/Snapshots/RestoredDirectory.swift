import MartletCLISupport
import MartletEnvironment
import MartletGroups
import MartletModel
import MartletNode
import MartletNodeSettings
import MartletRaftCore
import MartletStorage
import MartletSystemEnvironment

/// The data directory of a node that starts with a saved keyspace; the first write creates it.
///
/// A signal that ends the process empties it again, unless it is complete.
final class RestoredDirectory {
    private let configuration: NodeConfiguration
    private let keys: UnlockedKeys?
    private var opened: (directory: NewDataDirectory, restoration: Restoration<GroupsDisk>)?
    private let output = PartialOutput()

    init(for configuration: NodeConfiguration, keys: UnlockedKeys?) {
        self.configuration = configuration
        self.keys = keys
    }

    func flush(_ replica: KeyspaceReplica) throws(CLIError) -> ValueManifest {
        try write { try $1.flush(replica) }
    }

    /// Writes the snapshot, and then the identity, without which no node starts in the directory.
    func finish(with saved: SavedKeyspace) throws(CLIError) {
        try write(isLast: true) { directory, restoration in
            try restoration.finish(
                saved.replica,
                voters: configuration.members.map { ReplicaID($0.id.number) }
            )
            try directory.belong(
                to: configuration.cluster(from: saved.origin),
                node: configuration.id,
                name: configuration.name,
                origin: saved.origin,
                members: configuration.membersText,
                keys: keys?.directoryKeys
            )
        }
    }

    private func write<Value: Sendable>(
        isLast: Bool = false,
        _ body: (NewDataDirectory, Restoration<GroupsDisk>) throws -> Value
    ) throws(CLIError) -> Value {
        do {
            return try output.step { discard in
                let (directory, restoration) = try opened ?? open()
                discard = directory.discardContents
                let value = try body(directory, restoration)
                if isLast { discard = nil }
                return value
            }
        } catch {
            let path = configuration.dataDirectory
            throw (error as? DataDirectoryError ?? .unusable(path, reason: "\(error)")).complaint
        }
    }

    private func open() throws -> (NewDataDirectory, Restoration<GroupsDisk>) {
        let path = configuration.dataDirectory
        let directory = try NewDataDirectory.make(path)
        let store = try SnapshotStore(
            on: ShardID.home.groupsDisk(on: SystemDisk(root: path), cipher: keys?.cipher),
            in: ShardID.home.groupsFolder,
            settings: JournalSettings()
        )
        let restoration = Restoration(of: .defaultKeyspace, in: store)
        opened = (directory, restoration)
        return (directory, restoration)
    }
}
