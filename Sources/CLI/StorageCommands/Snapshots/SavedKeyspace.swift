import MartletCLISupport
import MartletNode
import MartletNodeSettings
import MartletBytes
import MartletCryptography
import MartletEncryption
import MartletEnvironment
import MartletGroups
import MartletJournal
import MartletKeyspace
import MartletModel
import MartletRaftCore
import MartletSegments
import MartletSystemEnvironment

/// The verified content of a snapshot file.
struct SavedKeyspace {
    let keyspace: Keyspace

    /// Identifies the content, so that nodes which were restored differently cannot form a cluster.
    let origin: String

    /// Reads the file, and raises its revision by `revisionBump` unless that is 0.
    init(_ file: SnapshotFile, revisionBump: Int64 = 0) throws(CLIError) {
        var keyspace = try file.keyspace()
        var digest = file.digest
        if revisionBump != 0 {
            guard (try? keyspace.bumpRevision(by: revisionBump)) != nil else {
                throw CLIError(
                    failure: "cannot raise revision \(keyspace.revision) by \(revisionBump)",
                    cause: "the result would exceed 2^61",
                    fix: "use a smaller --bump-revision"
                )
            }
            digest = SHA256.of(ByteSlice(digest.array + Array("+\(revisionBump)".utf8)))
        }
        self.keyspace = keyspace
        origin = digest.array.map { TerminalText.hex($0, digits: 2) }.joined()
    }

    /// Creates the data directory of a node that starts with this keyspace.
    func restore(for configuration: NodeConfiguration, keys: UnlockedKeys?) throws(CLIError) {
        let path = configuration.dataDirectory
        do throws(DataDirectoryError) {
            let directory = try NewDataDirectory.make(path)
            try writeSnapshot(for: configuration, cipher: keys?.cipher)
            try directory.belong(
                to: configuration.cluster(from: origin),
                node: configuration.id,
                name: configuration.name,
                origin: origin,
                members: configuration.membersText,
                keys: keys?.directoryKeys
            )
        } catch {
            throw error.complaint
        }
    }

    private func writeSnapshot(
        for configuration: NodeConfiguration,
        cipher: DataCipher?
    ) throws(DataDirectoryError) {
        let path = configuration.dataDirectory
        do throws(StorageError) {
            let store = try SnapshotStore(
                on: ShardID.home.groupsDisk(on: SystemDisk(root: path), cipher: cipher),
                in: ShardID.home.groupsFolder,
                settings: JournalSettings()
            )
            try Restoration.write(
                keyspace,
                of: .defaultKeyspace,
                voters: configuration.members.map { ReplicaID($0.id.number) },
                to: store
            )
        } catch {
            throw .unusable(path, reason: "\(error)")
        }
    }
}
