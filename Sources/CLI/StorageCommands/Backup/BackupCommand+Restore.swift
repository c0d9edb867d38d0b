import ArgumentParser
import MartletAdminClient
import MartletBackup
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletResources

extension BackupCommand {
    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract:
                "Restore a cluster, a tenant, a topic, a keyspace or a durable prefix into a running cluster.",
            discussion: """
                It verifies the backup first, and overwrites nothing without --replace. If an item \
                fails, it restores the rest, lists the item and exits with 1. 'martlet backup resume' \
                finishes a restore that has failed or was interrupted.
                """
        )

        @Argument(help: "The backup's ID, or 'latest' for the newest that has what you select.")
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
            help: ArgumentHelp(
                "Restore only this durable prefix, of --tenant or the default one.",
                valueName: "prefix"
            )
        )
        var cachePrefix: String?

        @Option(
            name: .customLong("as"),
            help: ArgumentHelp("A new name for the tenant, topic or keyspace.", valueName: "name")
        )
        var newName: String?

        @Option(
            help: ArgumentHelp(
                "Restore the topic only up to an RFC 3339 time, or a duration ago such as 10m.",
                valueName: "time"
            )
        )
        var to: String?

        @OptionGroup var revisions: RevisionOptions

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
            request.cachePrefix = cachePrefix
            (request.newName, request.skipExisting) = (newName, skipExisting)
            request.bumpRevision = revisions.keepRevisions ? 0 : revisions.bumpRevision
            // Nodes of 0.2 need it with a bump.
            if request.bumpRevision ?? 0 > 0 { request.markCompacted = true }
            (request.ignorePlacement, request.skipVerify) = (ignorePlacement, skipVerify)
            request.toMs = try to.map {
                switch RecordPosition(argument: $0) {
                case .time(let time): time
                case .ago(let duration): UTCTime.now - duration
                default:
                    throw ValidationError(
                        "--to expects a time such as 2027-01-31T14:00:00Z, or 10m."
                    )
                }
            }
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
            var request = try request()
            try await http.withClient { client in
                try await RestoreRun(confirmation: confirmation, output: output, client: client)
                    .run(mayReplace: replace) {
                        (request.dryRun, request.accept, request.planDigest) = (
                            $0.dryRun, $0.accept, $0.planDigest
                        )
                        return try await client.startRestore(request)
                    }
            }
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract:
                "Finish a failed or interrupted restore, or wait for a job that is still running.",
            discussion:
                "The restore keeps its ID and options, and leaves alone what it has finished."
        )

        @Argument(help: "The job's ID, from 'martlet backup jobs'.")
        var job: String

        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var http: HTTPOptions

        func run() async throws {
            try await http.withClient { client in
                try await RestoreRun(confirmation: confirmation, output: output, client: client)
                    .run(mayReplace: true, resuming: job) {
                        try await client.resumeBackupJob(job, $0)
                    }
            }
        }
    }
}

/// Shows a restore's plan, follows its job, and prints the result.
private struct RestoreRun {
    let confirmation: Confirmation
    let output: OutputOptions
    let client: AdminClient

    /// If nobody can be asked, there is no preview: the job itself refuses risks that were not accepted.
    func run(
        mayReplace: Bool,
        resuming id: String? = nil,
        _ start: (RestoreConsent) async throws -> (job: BackupJob, node: Endpoint)
    ) async throws {
        var consent = RestoreConsent()
        if !confirmation.acceptedRisks.isEmpty { consent.accept = confirmation.acceptedRisks }
        if confirmation.dryRun || mayReplace && confirmation.isInteractive {
            consent.dryRun = true
            let preview = try await client.wait(start(consent))
            // The job needed no resuming.
            if preview.id == id { return try finish(preview, isDryRun: false) }
            guard try approve(preview) else { return try finish(preview, isDryRun: true) }
            (consent.dryRun, consent.planDigest) = (nil, preview.planDigest)
        }
        let started = try await start(consent)
        if started.job.resumable == true, id == nil {
            Output.note("if this is interrupted: martlet backup resume \(started.job.id)")
        }
        try finish(await client.wait(started), isDryRun: false)
    }

    private func approve(_ preview: BackupJob) throws -> Bool {
        if !confirmation.dryRun {
            for line in preview.lines(isDryRun: true) { Output.note(line) }
            if preview.resources.isEmpty { try preview.checkRestored() }
            for failure in preview.failures ?? [] { Output.warn("cannot restore \(failure)") }
        }
        // Only a preview that has failed lacks a plan.
        guard let plan = preview.plan else { return false }
        return try confirmation.approve(plan)
    }

    private func finish(_ job: BackupJob, isDryRun: Bool) throws {
        // A dry run never reaches this phase, and neither does another kind of job.
        guard isDryRun || job.phase == "restoring" else {
            try job.check()
            return output.show(
                ["id": .text(job.backup), "job": .text(job.id)],
                message: "job \(job.id) has finished \(job.phase) backup \(job.backup)"
            )
        }
        show(job, isDryRun: isDryRun)
        try job.checkRestored()
    }

    private func show(_ job: BackupJob, isDryRun: Bool) {
        let (lines, failures) = (job.lines(isDryRun: isDryRun), job.failures ?? [])
        guard job.error == nil || !lines.isEmpty || !failures.isEmpty else { return }
        if output.format == .table { lines.forEach(Output.message) }
        let extent = job.error == nil ? "" : lines.isEmpty ? "nothing of " : "only part of "
        output.show(
            [
                "id": .text(job.backup), "job": .text(job.id), "dry_run": .flag(isDryRun),
                "resources": .texts(job.resources),
                "notes": .texts(job.notes), "replaced": .texts(job.replaced ?? []),
                "access_changes": .texts(job.accessChanges ?? []), "failures": .texts(failures),
            ],
            message: "\(isDryRun ? "would restore" : "restored") \(extent)backup \(job.backup)"
        )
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
        try check()
    }
}
