import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletCLISupport
import MartletClientCore

extension BackupCommand {
    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Restore a cluster, a tenant, a topic or a keyspace into a running cluster.",
            discussion: """
                It verifies the backup first, and overwrites nothing without --replace. If an item \
                fails, it restores the rest, lists the item and exits with 1. To resume, repeat the \
                command with --skip-existing.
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

        @Flag(help: "Overwrite the topics and keyspaces that exist, once their backup is verified.")
        var replace = false

        @Option(
            name: .customLong("set"),
            help: ArgumentHelp(
                "Give every restored topic this setting; an empty value removes it. Repeatable.",
                valueName: "name=value"
            )
        )
        var settings: [String] = []

        @Flag(help: "After a failure, keep unfinished topics so that the restore can resume.")
        var keepPartial = false

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        private func request() throws -> RestoreRequest {
            var request = RestoreRequest(backup: id)
            (request.tenant, request.topic, request.keyspace) = (tenant, topic, keyspace)
            (request.newName, request.skipExisting) = (newName, skipExisting)
            (request.bumpRevision, request.markCompacted) = (bump.bumpRevision, bump.markCompacted)
            (request.ignorePlacement, request.skipVerify) = (ignorePlacement, skipVerify)
            request.dryRun = confirmation.dryRun
            // Options that are not used are left out, because older nodes do not know them.
            if replace { request.replace = true }
            if keepPartial { request.keepPartial = true }
            var overrides: [String: String] = [:]
            for setting in settings {
                let parts = setting.split(
                    separator: "=",
                    maxSplits: 1,
                    omittingEmptySubsequences: false
                )
                guard parts.count == 2, !parts[0].isEmpty else {
                    throw ValidationError("--set expects NAME=VALUE, such as retention.ms=-1.")
                }
                overrides[String(parts[0])] = String(parts[1])
            }
            if !overrides.isEmpty { request.topicSettings = overrides }
            return request
        }

        func validate() throws {
            if let problem = try request().problem { throw ValidationError("\(problem).") }
        }

        func run() async throws {
            let request = try request()
            try await http.withClient { client in
                if replace, !confirmation.dryRun, confirmation.isInteractive {
                    var preview = request
                    preview.dryRun = true
                    let job = try await client.wait(client.startRestore(preview))
                    for line in job.lines(isDryRun: true) { Output.note(line) }
                    if job.resources.isEmpty { try job.checkRestored() }
                    for failure in job.failures ?? [] { Output.warn("cannot restore \(failure)") }
                    try confirmation.ask(
                        "What is replaced loses everything written since the backup. Continue?"
                    )
                }
                let job = try await client.wait(client.startRestore(request))
                show(job)
                try job.checkRestored()
            }
        }

        private func show(_ job: BackupJob) {
            let isDryRun = confirmation.dryRun
            let (lines, failures) = (job.lines(isDryRun: isDryRun), job.failures ?? [])
            guard job.error == nil || !lines.isEmpty || !failures.isEmpty else { return }
            if output.format == .table { lines.forEach(Output.message) }
            let extent = job.error == nil ? "" : lines.isEmpty ? "nothing of " : "only part of "
            output.show(
                [
                    "id": .text(id), "dry_run": .flag(isDryRun), "resources": .texts(job.resources),
                    "notes": .texts(job.notes), "replaced": .texts(job.replaced ?? []),
                    "access_changes": .texts(job.accessChanges ?? []), "failures": .texts(failures),
                ],
                message: "\(isDryRun ? "would restore" : "restored") \(extent)backup \(id)"
            )
        }
    }
}

extension BackupJob {
    fileprivate func lines(isDryRun: Bool) -> [String] {
        let sections: [(String, [String])] = [
            (isDryRun ? "would overwrite" : "overwrote", replaced ?? []),
            (isDryRun ? "would restore" : "restored", resources),
            (isDryRun ? "would change access:" : "changed access:", accessChanges ?? []),
        ]
        return sections.flatMap { verb, items in items.map { "\(verb) \($0)" } }
    }

    fileprivate func checkRestored() throws {
        guard let error else { return }
        for failure in failures ?? [] where failure != error.cause {
            Output.warn("cannot restore \(failure)")
        }
        throw CommandFailure(failure: error.failure, cause: error.cause, fix: error.fix)
    }
}
