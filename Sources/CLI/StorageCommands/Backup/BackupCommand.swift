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
            'create' and 'restore' ask a node, through the admin API, to use its --backup-store. \
            'list', 'verify' and 'delete' open the store themselves, and need no cluster.
            """,
        subcommands: [Create.self, List.self, Verify.self, Restore.self, Delete.self]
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
                let job = try await client.finish(client.startBackup(isFull: full))
                let (bytes, uploaded) = (job.totalBytes ?? 0, job.uploadedBytes ?? 0)
                output.show(
                    [
                        "id": .text(job.backup), "bytes": .integer(bytes),
                        "uploaded_bytes": .integer(uploaded),
                    ],
                    message:
                        "created backup \(job.backup): \(bytes) bytes, of which \(uploaded) are new"
                )
            }
        }
    }

    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Restore a cluster, a tenant, a topic or a keyspace into a running cluster.",
            discussion: """
                It verifies the backup first, and never replaces a resource that exists. To resume \
                after an interruption, repeat the command with --skip-existing.
                """
        )

        @Argument(help: "The backup's ID, from 'martlet backup list'.")
        var id: String

        @Option(help: ArgumentHelp("Restore only this tenant.", valueName: "name"))
        var tenant: String?

        @Option(
            help: ArgumentHelp(
                "Restore only this topic and its offsets.",
                valueName: "[tenant/]name"
            )
        )
        var topic: String?

        @Option(help: ArgumentHelp("Restore only this keyspace.", valueName: "[tenant/]name"))
        var keyspace: String?

        @Option(
            name: .customLong("as"),
            help: ArgumentHelp("A new name for the tenant, topic or keyspace.", valueName: "name")
        )
        var newName: String?

        @OptionGroup var bump: RevisionBumpOptions

        @Flag(help: "Keep the resources that exist, and restore the others.")
        var skipExisting = false

        @Flag(help: "Drop the regions and replica counts that the backup has.")
        var ignorePlacement = false

        @Flag(help: "Download the data once, so that corruption is found only when it is reached.")
        var skipVerify = false

        @Flag(help: "Check the backup and show what would be restored, and change nothing.")
        var dryRun = false

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        private var request: RestoreRequest {
            var request = RestoreRequest(backup: id)
            (request.tenant, request.topic, request.keyspace) = (tenant, topic, keyspace)
            (request.newName, request.skipExisting) = (newName, skipExisting)
            (request.bumpRevision, request.markCompacted) = (bump.bumpRevision, bump.markCompacted)
            (request.ignorePlacement, request.skipVerify) = (ignorePlacement, skipVerify)
            request.dryRun = dryRun
            return request
        }

        func validate() throws {
            if let problem = request.problem { throw ValidationError("\(problem).") }
        }

        func run() async throws {
            try await http.withClient { client in
                let job = try await client.finish(client.startRestore(request))
                let verb = dryRun ? "would restore" : "restored"
                if output.format == .table {
                    for resource in job.resources { Output.message("\(verb) \(resource)") }
                }
                output.show(
                    [
                        "id": .text(id), "dry_run": .flag(dryRun),
                        "resources": .texts(job.resources),
                        "notes": .texts(job.notes),
                    ],
                    message: "\(verb) backup \(id)"
                )
            }
        }
    }
}

extension AdminClient {
    /// Polls a job until it ends, prints its notes, and throws if it failed.
    fileprivate nonisolated func finish(
        _ started: (job: BackupJob, node: Endpoint)
    ) async throws -> BackupJob {
        var job = started.job
        try await Progress.during("\(job.phase) \(job.backup)") {
            var pause = Duration.milliseconds(20)
            while job.state == .running {
                try await Task.sleep(for: pause)
                pause = min(pause * 1.25, .milliseconds(500))
                job = try await backupJob(job.id, on: started.node)
                Progress.update("\(job.phase) \(job.backup): \(job.bytes >> 20) MiB")
            }
        }
        for note in job.notes { Output.note(note) }
        guard let error = job.error else { return job }
        throw CommandFailure(failure: error.failure, cause: error.cause, fix: error.fix)
    }
}
