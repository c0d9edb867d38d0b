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
            The commands ask a node, through the admin API, to use its --backup-store. With that store \
            as --object-store, 'list', 'show', 'verify' and 'delete' need no cluster. 'rewrap' and \
            'adopt' always open the store themselves.
            """,
        subcommands: [
            Create.self, List.self, Show.self, Verify.self, Restore.self, Resume.self, Delete.self,
            Jobs.self, Cancel.self,
            Rewrap.self, Adopt.self,
        ]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Back up the running cluster, uploading only what the last backup lacks."
        )

        @Flag(help: "Upload everything again, with a new data key.")
        var full = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                let job = try await client.wait(client.startBackup(isFull: full))
                if job.totalBytes == nil { try job.check() }
                let noun = job.error == nil ? "backup" : "incomplete backup"
                let (bytes, uploaded) = (job.totalBytes ?? 0, job.uploadedBytes ?? 0)
                output.show(
                    [
                        "id": .text(job.backup), "bytes": .integer(bytes),
                        "uploaded_bytes": .integer(uploaded), "notes": .texts(job.notes),
                        "unavailable": .texts(job.failures ?? []),
                    ],
                    message:
                        "created \(noun) \(job.backup): \(bytes) bytes, of which \(uploaded) are new"
                )
                try job.check()
            }
        }
    }
}
