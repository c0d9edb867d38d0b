import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletCLISupport
import MartletClientCore
import MartletNodeSettings

struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Back up and restore keyspaces, topics, offsets, users, ACLs and settings.",
        discussion: """
            'create', 'restore', 'jobs' and 'cancel' ask a node, through the admin API, to use its \
            --backup-store. \
            The others open the store themselves, and need no cluster.
            """,
        subcommands: [
            Create.self, List.self, Verify.self, Restore.self, Delete.self, Jobs.self, Cancel.self,
            Rewrap.self, Adopt.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Back up the running cluster, uploading only what the last backup lacks."
        )

        @Flag(help: "Upload everything again, with a new data key.")
        var full = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let job = try await client.wait(client.startBackup(isFull: full))
                if let error = job.error {
                    throw CommandFailure(failure: error.failure, cause: error.cause, fix: error.fix)
                }
                let (bytes, uploaded) = (job.totalBytes ?? 0, job.uploadedBytes ?? 0)
                output.show(
                    [
                        "id": .text(job.backup), "bytes": .integer(bytes),
                        "uploaded_bytes": .integer(uploaded), "notes": .texts(job.notes),
                    ],
                    message:
                        "created backup \(job.backup): \(bytes) bytes, of which \(uploaded) are new"
                )
            }
        }
    }
}
