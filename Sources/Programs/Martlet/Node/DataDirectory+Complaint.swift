import Configuration
import SystemEnvironment
import Telemetry

extension DataDirectory {
    static func open(for configuration: NodeConfiguration) throws(CLIError) -> DataDirectory {
        do throws(DataDirectoryError) {
            let directory = try open(
                configuration.dataDirectory,
                cluster: { configuration.cluster(from: $0) },
                node: configuration.id,
                name: configuration.name,
                peers: configuration.admission?.peersText
            )
            if let found = ForeignData.find(in: directory.path) {
                let record = LogRecord(
                    .warn,
                    "the data directory also holds another system's data, which is not served",
                    [.text("system", found.system), .text("found", found.marker)]
                )
                configuration.log.open(node: configuration.name).tell(record)
            }
            return directory
        } catch {
            throw error.complaint
        }
    }
}

extension CLIError {
    /// The others know of promises that the node's disk has forgotten.
    static func refusedDisk(_ reason: String) -> CLIError {
        CLIError(
            failure: "this is not the disk that the node had, and it stops",
            cause: reason,
            fix: "see docs/operations/node-lost.md",
            kind: .final
        )
    }
}

extension DataDirectoryError {
    var complaint: CLIError {
        switch self {
        case .locked(let path):
            CLIError(
                failure: "\(path) is in use",
                cause: "another process runs a node on it",
                fix: "stop that one, or give this node another --data-dir"
            )
        case .otherCluster(let path):
            CLIError(
                failure: "\(path) belongs to a node of another cluster",
                cause: "a cluster is known by the names of all its nodes, and --cluster differs",
                fix: "correct --cluster, or give this node another --data-dir"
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
                cause: "a snapshot is restored into a new directory, nothing is overwritten",
                fix: "give another --data-dir, or move that one away"
            )
        case .otherNode(let path, let name):
            CLIError(
                failure: "\(path) belongs to node '\(name)'",
                cause: "--name or --data-dir is another node's",
                fix: "martlet start --name \(name) …, or give this node another --data-dir"
            )
        case .newerFormat(let path, let found, let supported):
            CLIError(
                failure: "\(path) has format \(found); this version reads up to \(supported)",
                cause: "a newer version of Martlet has written it",
                fix: "start that version again"
            )
        case .refused(let path, let reason):
            .refusedDisk("\(path): \(reason)")
        case .malformed(let file):
            CLIError(
                failure: "\(file) is not a node's identity",
                cause: "it was changed or damaged",
                fix: "restore the file, or give this node another --data-dir"
            )
        case .unusable(let path, let reason):
            CLIError(
                failure: "cannot use \(path) as data directory",
                cause: reason,
                fix: "mkdir -p \(path) && ls -ld \(path)   (it must be this user's own)"
            )
        }
    }
}
