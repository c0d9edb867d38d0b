import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletController
import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletNode
import MartletNodeSettings

struct Snapshot: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot",
        abstract: "Save, inspect and restore snapshots of a keyspace.",
        subcommands: [Save.self, Status.self, Restore.self]
    )

    private static let omitted =
        "other keyspaces, topics and their records, consumer groups and their offsets, "
        + "Kafka transactions or the cluster's users"

    struct Save: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "save",
            abstract: "Save one keyspace to a file.",
            discussion: """
                Equivalent to 'etcdctl snapshot save' against this cluster.
                The file does not contain \(Snapshot.omitted).
                """
        )

        @Argument(help: "The file to write; it must not exist.")
        var file: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                let writer = try SnapshotWriter(file)
                let bytes = try await Progress.during("saving \(file)") {
                    try await download(with: client, to: writer)
                }
                let keyspace = target.keyspace ?? KeyspaceName.ofDefault
                output.show(
                    [
                        "file": .text(file), "keyspace": .text(keyspace),
                        "bytes": .number(Int64(bytes)),
                    ],
                    message: "saved \(file): \(bytes) bytes"
                )
                Output.note(
                    "this snapshot holds only the keyspace '\(keyspace)'. "
                        + "It does not contain \(Snapshot.omitted)."
                )
            }
        }

        /// Returns the file's size.
        private func download(
            with client: EtcdClient,
            to writer: SnapshotWriter
        ) async throws -> Int {
            do {
                try await client.stream(SnapshotRequest()) {
                    (response: SnapshotResponse) in
                    try writer.append(response.blob)
                    Progress.update("saving \(file): \(writer.byteCount >> 20) MiB")
                }
                return try writer.finish()
            } catch {
                writer.abandon()
                guard let error = error as? CLIError else { throw error }
                throw CommandFailure(error)
            }
        }
    }

    /// Opens a snapshot file and verifies its digest.
    static func open(_ path: String) async throws -> SnapshotFile {
        do {
            return try await Progress.during("verifying \(path)") { try SnapshotFile(path) }
        } catch let error as CLIError {
            throw CommandFailure(error)
        }
    }

    private static func load(
        _ path: String
    ) async throws -> (file: SnapshotFile, saved: SavedKeyspace) {
        let file = try await open(path)
        do {
            return try await Progress.during("reading \(path)") {
                (file, try SavedKeyspace(file))
            }
        } catch let error as CLIError {
            throw CommandFailure(error)
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Verify a snapshot file of Martlet or etcd, and summarize its content.",
            discussion: "HASH is etcd's HashKV at REVISION, as in 'etcdctl endpoint hashkv'."
        )

        @Argument(help: "The snapshot file.")
        var file: String

        @OptionGroup var output: OutputOptions

        func run() async throws {
            let (snapshot, saved) = try await Snapshot.load(file)
            let keyspace = saved.keyspace
            let figures: [(name: String, value: Int64)] = [
                ("hash", Int64((try? keyspace.hash(at: .zero).hash) ?? 0)),
                ("revision", keyspace.revision.number),
                ("compacted", max(0, keyspace.compactRevision.number)),
                ("keys", Int64(keyspace.keyCount)), ("leases", Int64(keyspace.leases.count)),
                ("bytes", Int64(snapshot.byteCount)),
            ]
            output.show(
                .fields(figures.map { OutputValue.Field(name: $0.name, value: .number($0.value)) }),
                table: [figures.map { $0.name.uppercased() }, figures.map { "\($0.value)" }]
            )
            snapshot.printNotes()
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract: "Create the data directory of a new cluster's node from a snapshot file.",
            discussion: """
                A single node:       martlet snapshot restore FILE --data-dir DIR
                                     martlet start --dev --data-dir DIR
                A node of a cluster: martlet snapshot restore FILE --data-dir DIR --name n1 \
                --cluster n1=HOST:PORT,n2=HOST:PORT,n3=HOST:PORT
                Restore the same file with the same options for every node, then start them all.
                The file may be a snapshot of Martlet, or of etcd 3.4 to 3.6.
                """
        )

        @Argument(help: "A file saved by 'martlet snapshot save' or 'etcdctl snapshot save'.")
        var file: String

        @Option(help: "The new data directory; it must be empty or not exist.")
        var dataDir: String

        @Option(help: "This node's name in --cluster.")
        var name: String?

        @Option(help: "All nodes of the new cluster, as NAME=HOST:PORT,...")
        var cluster: String?

        @OptionGroup var revisions: RevisionOptions
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Encryption") var encryption: WrappingKeyOptions

        func run() async throws {
            var flags = name == nil && cluster == nil ? ["--dev"] : []
            for (flag, value) in [("name", name), ("data-dir", dataDir), ("cluster", cluster)] {
                if let value { flags.append("--\(flag)=\(value)") }
            }
            let configuration = try Settings(flags: flags).nodeConfiguration()
            let source = try encryption.source()
            let snapshot = try await Snapshot.open(file)
            let keyspace: Keyspace
            do {
                var keys: UnlockedKeys?
                if let source {
                    keys = try await .create(wrappedBy: WrappingKey(source, dataDirectory: dataDir))
                }
                keyspace = try await Progress.during("writing \(dataDir)") { [keys] in
                    let directory = RestoredDirectory(for: configuration, keys: keys)
                    let saved = try SavedKeyspace(
                        snapshot,
                        minimumBump: revisions.minimumBump,
                        flush: directory.flush
                    )
                    try directory.finish(with: saved)
                    return saved.keyspace
                }
            } catch let error as CLIError {
                throw CommandFailure(error)
            }
            let value: OutputValue = [
                "node": .text(configuration.name), "data_dir": .text(dataDir),
                "keys": .number(Int64(keyspace.keyCount)),
                "revision": .number(keyspace.revision.number),
            ]
            output.show(
                value,
                message: "restored \(keyspace.keyCount) keys at revision \(keyspace.revision) "
                    + "for node \(configuration.name) in \(dataDir)"
            )
            snapshot.printNotes()
            if keyspace.awaitsNewRevision {
                Output.note(
                    "the revision rises when the cluster starts, so that watchers list again"
                )
            }
            Output.note(
                "the restored keyspace is named 'default'. "
                    + "A snapshot does not contain \(Snapshot.omitted)."
            )
        }
    }
}
