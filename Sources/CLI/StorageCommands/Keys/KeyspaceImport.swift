import ArgumentParser
import MartletBackup
import MartletCLISupport
import MartletClientCore
import MartletModel
import MartletResources

extension Keyspaces {
    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Fill a new keyspace from a snapshot of Martlet or etcd.",
            discussion: """
                The keyspace is created if necessary; one that has been written to is never overwritten. \
                It rejects reads and writes until the import has finished. If the command is \
                interrupted, run it again.
                """
        )

        @Argument(help: "The keyspace's name.")
        var name: String

        @Argument(help: "A file saved by 'martlet snapshot save' or 'etcdctl snapshot save'.")
        var file: String

        @OptionGroup var revisions: RevisionOptions
        @OptionGroup(title: "Placement") var placement: PlacementOptions
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            var options = KeyspaceImporter.Options(policy: try placement.policy)
            options.minimumBump = revisions.minimumBump
            // Connecting first reports wrong endpoints and logins at once; the import would retry them.
            try await etcd.withClient(.cluster) { _, target in
                let snapshot = try await Snapshot.open(file)
                let (endpoints, access) = (target.connection.addresses, target.connection.access)
                var attempt = 0
                func connect() async throws -> EtcdClient {
                    // A node that accepts connections may still be cut off, so each attempt starts further on.
                    let first = attempt % endpoints.count
                    attempt += 1
                    let rotated = Array(endpoints[first...] + endpoints[..<first])
                    return try await EtcdClient.connect(to: rotated, access)
                }
                let result = try await Progress.during("importing \(file)") {
                    try await KeyspaceImporter.run(into: name, options: options, connect: connect) {
                        try await snapshot.send(to: $0)
                    }
                }
                output.show(
                    [
                        "name": .text(name), "keys": .number(result.keyCount),
                        "leases": .number(result.leaseCount), "revision": .number(result.revision),
                    ],
                    message: "imported \(result.keyCount) keys at revision \(result.revision) "
                        + "into keyspace \(name)"
                )
                snapshot.printNotes()
            }
        }
    }

    struct AbortImport: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "abort-import",
            abstract: "Discard a keyspace's unfinished import, leaving it empty and usable."
        )

        @Argument(help: "The keyspace's name.", completion: .keyspace)
        var name: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                try await client.abortImport(name)
                output.show(
                    ["name": .text(name), "importing": .flag(false)],
                    message: "keyspace \(name) is empty and has no unfinished import"
                )
            }
        }
    }
}
