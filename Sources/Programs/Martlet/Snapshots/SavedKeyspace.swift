import NodeSettings
import Bytes
import Encryption
import Environment
import Groups
import Journal
import Keyspace
import Model
import RaftCore
import SystemEnvironment

/// The verified content of a snapshot file.
struct SavedKeyspace {
    let keyspace: Keyspace
    let byteCount: Int

    /// The file's digest, which identifies its content.
    let origin: String

    static func read(_ path: String) throws(CLIError) -> SavedKeyspace {
        let location = FilePath(path)
        let disk = SystemDisk(root: location.directory)
        let file: FileID
        let size: Int
        do throws(DiskError) {
            file = try disk.open(location.name, .read)
            size = try disk.size(of: file)
        } catch {
            throw CLIError(failure: "cannot read \(path)", cause: "\(error)", fix: "ls -l \(path)")
        }
        defer { disk.close(file) }
        do throws(KeyspaceFileError) {
            // A failed read looks like a truncated file, which the reader rejects.
            var reader = try KeyspaceFileReader(byteCount: size) { offset, count in
                ByteSlice((try? disk.read(file, at: offset, count: count)) ?? [])
            }
            let keyspace = try reader.keyspace()
            let origin = reader.digest.array.map { TerminalText.hex($0, digits: 2) }.joined()
            return SavedKeyspace(keyspace: keyspace, byteCount: size, origin: origin)
        } catch {
            throw invalid(error, path)
        }
    }

    private static func invalid(_ error: KeyspaceFileError, _ path: String) -> CLIError {
        let cause =
            switch error {
            case .tooShort: "the file is too short; it may be truncated"
            case .boltFile: "it is a bbolt file, saved from etcd itself"
            case .foreign: "it was not saved by Martlet"
            case .newerFormat(let found, let supported):
                "it has format \(found); this version reads up to \(supported)"
            case .damaged: "its SHA-256 digest does not match: the file is corrupt or truncated"
            case .malformed(let reason): "its content is malformed: \(reason)"
            }
        let fix =
            switch error {
            case .boltFile: "start etcd on it, and copy the keys: etcdctl make-mirror"
            case .newerFormat: "use the version that saved it"
            case .tooShort, .foreign, .damaged, .malformed:
                "use another copy, or save a new one: martlet snapshot save FILE"
            }
        return CLIError(failure: "\(path) is not a usable snapshot", cause: cause, fix: fix)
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
