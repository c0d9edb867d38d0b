internal import MartletNodeRuntime
public import MartletNodeSettings
public import MartletSystemEnvironment

extension DataDirectory {
    static func open(
        for configuration: NodeConfiguration,
        shards: ShardRequest,
        keys: DirectoryKeys?
    ) throws(CLIError) -> DataDirectory {
        let directory: DataDirectory
        let risk: RiskyFileSystem?
        do throws(DataDirectoryError) {
            directory = try open(
                configuration.dataDirectory,
                cluster: { configuration.cluster(from: $0) },
                node: configuration.id,
                name: configuration.name,
                peers: configuration.admission?.peersText,
                members: configuration.membersText,
                kafkaAuth: configuration.inheritedKafkaAuth?.text,
                anonymous: configuration.anonymousAccess.inherited.joined(separator: ","),
                shards: shards,
                forcesNewCluster: configuration.forcesNewCluster,
                keys: keys
            )
            let log = configuration.log.open(node: configuration.name)
            risk = try RiskyFileSystem(of: directory.path)
            for warning in try directory.warnings(on: risk) { log.tell(warning) }
        } catch {
            throw error.complaint
        }
        if case .unreliableSync(let name) = risk, !configuration.allowsUnreliableSync {
            throw CLIError(
                failure: "\(directory.path) is on an unsupported file system",
                cause: "on \(name), a sync can succeed although acknowledged writes were lost",
                fix:
                    "use a local ext4 or XFS file system, or accept that with --allow-unreliable-sync"
            )
        }
        return directory
    }

    /// What does not stop the node, but suggests that this is not the directory the operator meant.
    private func warnings(on risk: RiskyFileSystem?) throws(DataDirectoryError) -> [LogRecord] {
        var warnings: [LogRecord] = []
        func warn(_ message: String, _ fields: LogRecord.Field...) {
            warnings.append(LogRecord(.warn, message, fields))
        }
        if let found = try ForeignData.find(in: path) {
            warn(
                "the data directory also holds another system's data, which is not served",
                .text("system", found.system),
                .text("found", found.marker)
            )
        }
        if try hasLostShards(), shards.shardCount == 1 {
            warn(
                "the data directory was used before but has no shard-0 directory",
                .text("path", path)
            )
        }
        if case .memory(let name) = risk {
            warn(
                "the data directory is in memory and will not survive a reboot",
                .text("file_system", name)
            )
        }
        return warnings
    }
}

extension CLIError {
    /// Other nodes have seen votes or writes that the data directory no longer holds.
    public static func refusedDisk(_ reason: String) -> CLIError {
        CLIError(
            failure: "the cluster rejected this node's data directory",
            cause: reason,
            fix: "see docs/operations/recovery.md#failed-node",
            kind: .final
        )
    }
}

extension DataDirectoryError {
    public var complaint: CLIError {
        switch self {
        case .locked(let path):
            CLIError(
                failure: "\(path) is in use",
                cause: "another Martlet process holds its lock",
                fix: "stop that process, or give this node another --data-dir"
            )
        case .otherCluster(let path):
            CLIError(
                failure: "\(path) belongs to a node of another cluster",
                cause:
                    "the node names in --name and --cluster differ from those it was created with, or the token does",
                fix: "use the original names (this node's is in node.json), or another --data-dir"
            )
        case .foreign(let path, let found):
            CLIError(
                failure:
                    "\(path) is a data directory of \(found.system): it contains \(found.marker)",
                cause: "Martlet cannot read that format and would serve an empty store",
                fix: "use an empty --data-dir; to migrate data, see docs/operations/restore.md"
            )
        case .notEmpty(let path):
            CLIError(
                failure: "\(path) is not empty",
                cause: "restoring or joining needs an empty directory, and nothing is overwritten",
                fix: "use another --data-dir, or move this one away"
            )
        case .otherNode(let path, let name):
            CLIError(
                failure: "\(path) belongs to node '\(name)'",
                cause: "--name or --data-dir is wrong, or the directory is a copy of that node's",
                fix: "martlet start --name \(name) …, or give this node another --data-dir"
            )
        case .newerFormat(let path, let found, let supported):
            CLIError(
                failure: "\(path) has format \(found); this version reads up to \(supported)",
                cause: "it was written by a newer version of Martlet",
                fix: "start that version again"
            )
        case .tooFewShards(let path, let requested, let recorded):
            CLIError(
                failure: "\(path) has \(recorded) shards, but --shards is \(requested)",
                cause: "the shard count of a data directory can only be increased",
                fix: "omit --shards, or replace the node; see docs/operations/capacity.md#shards"
            )
        case .unknownShard(let folder, let recorded):
            CLIError(
                failure:
                    "\(folder) does not belong here: node.json records \(Count.of(recorded, "shard"))",
                cause: "node.json is an older copy, or the folder was copied from another node",
                fix:
                    "restore the node.json that matches the data; see docs/operations/capacity.md#shards"
            )
        case .refused(let path, let reason):
            .refusedDisk("\(path): \(reason)")
        case .malformed(let file):
            CLIError(
                failure: "\(file) is not a valid node identity file",
                cause: "it was edited or damaged",
                fix: "restore the file, or give this node another --data-dir"
            )
        case .identityMissing(let file):
            CLIError(
                failure: "\(file) is missing, but the directory holds a node's data",
                cause: "the file was deleted, or a copy or a restore was incomplete",
                fix: "copy the whole directory, or repeat the restore into an empty --data-dir"
            )
        case .encrypted(let path):
            CLIError(
                failure: "\(path) is encrypted, but no key is configured",
                cause: "neither --encryption-key-file nor --encryption-vault-key is set",
                fix: "set the key that 'martlet encryption status --data-dir \(path)' shows"
            )
        case .notEncrypted(let path):
            CLIError(
                failure: "\(path) is not encrypted",
                cause: "encryption is chosen when a data directory is created",
                fix: "start without the --encryption-* settings, and replace the node by an "
                    + "encrypted one; see docs/operations/encryption.md"
            )
        case .dataKeyMissing(let path, let id):
            CLIError(
                failure: "\(DirectoryKeys.keyringPath(in: path)) lacks data key \(id)",
                cause: "the file is an older copy, or belongs to another node",
                fix: "restore this node's current keyring.json, or replace the node"
            )
        case .inaccessible(let path, let problem):
            Self.cannotUse(path, cause: problem.cause, fix: problem.fix(for: path))
        case .unusable(let path, let reason):
            Self.cannotUse(path, cause: reason, fix: "check the disk, or use another --data-dir")
        }
    }

    private static func cannotUse(_ path: String, cause: String, fix: String) -> CLIError {
        CLIError(failure: "cannot use \(path) as the data directory", cause: cause, fix: fix)
    }
}
