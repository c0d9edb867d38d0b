public import MartletBackup
public import MartletController
internal import MartletHost
internal import MartletModel
internal import MartletOperations

/// Starts and resumes restores, and keeps their `RestoreRecord`s.
public struct RestoreJobs: Sendable {
    /// The records share the cluster's 100 settings, and every node holds them in memory.
    private static let recordsMax = 16
    private static let recordBytesMax = 64 << 10

    let jobs: BackupJobs

    private var cluster: ClusterAccess { jobs.cluster }

    /// Starts a restore for a cluster admin at `host`.
    public func start(
        _ original: RestoreRequest,
        by admin: Identity? = nil,
        from host: String
    ) async throws -> BackupJob {
        try await jobs.checkReady()
        var request = original
        request.backup = try await jobs.resolve(original)
        let job = JobProgress(
            .restore,
            of: request.backup,
            on: jobs.options.nodeName,
            for: admin.map { JobAdmin($0, from: host, on: cluster.node) }
        )
        let record = RestoreRecord(
            job: job.job.id,
            request: request,
            node: cluster.nodeID.number,
            started: job.job.started
        )
        return try await launch(job, record, isNew: true, from: host)
    }

    /// Continues a failed restore under its ID, and returns any other job as it is; nil if it is unknown.
    public func resume(
        _ id: String,
        _ consent: RestoreConsent,
        by admin: Identity? = nil,
        from host: String
    ) async throws -> BackupJob? {
        let image = try await cluster.metadata()
        guard let known = try await jobs.job(id) else { return nil }
        guard known.state == .failed, var record = image.restore(id) else { return known }
        let isDryRun = consent.dryRun == true
        let job = JobProgress(
            .restore,
            of: known.backup,
            on: jobs.options.nodeName,
            resuming: isDryRun ? nil : id,
            for: admin.map { JobAdmin($0, from: host, on: cluster.node) }
        )
        // The start orders the attempts, whatever the nodes' clocks say.
        (record.node, record.started) = (
            cluster.nodeID.number, max(job.job.started, record.started + 1)
        )
        job.update { $0.started = record.started }
        (record.request.dryRun, record.request.planDigest) = (consent.dryRun, consent.planDigest)
        record.request.accept = Set(record.request.accept ?? []).union(consent.accept ?? [])
            .sorted()
        // The store may be read-only.
        if !isDryRun { try? await jobs.jobStore().forgetEnded(id) }
        return try await launch(job, record, isNew: false, from: host)
    }

    /// Adds what the records tell: restores that the store does not know, lost ones, and how to resume.
    func reconcile(_ known: [BackupJob]) async -> [BackupJob] {
        guard let image = await cluster.node.metadata() else { return known }
        var all = known
        for record in RestoreRecord.all(in: image.clusterSettings) {
            let node = NodeID(record.node)
            let isDown = await cluster.hasLost(node, onlyAsLeader: false)
            let reported = all.first { $0.id == record.job && $0.started >= record.started }
            // With a read-only store, only the job's own node can tell whether it still runs.
            guard reported != nil || isDown || node == cluster.nodeID else { continue }
            var job = reported ?? BackupJob(record).lost
            if isDown, job.state == .running, job.started == record.started { job = job.lost }
            job.resumable = job.state != .succeeded
            if let fix = job.error?.fix {
                let lead = fix.hasPrefix("start it again") ? "" : "\(fix); then "
                job.error?.fix = "\(lead)finish the restore: martlet backup resume \(job.id)"
            }
            all = all.filter { $0.id != job.id } + [job]
        }
        return all
    }

    private func launch(
        _ job: JobProgress,
        _ record: RestoreRecord,
        isNew: Bool,
        from host: String
    ) async throws -> BackupJob {
        let isRecorded = record.request.dryRun != true
        let (saved, signal) = AsyncStream.makeStream(of: Never.self)
        try await jobs.runner.start(job, isScheduled: false, in: jobs.jobStore()) {
            do {
                defer { signal.finish() }
                if isRecorded { try await admit(record) }
            }
            do {
                try await run(job, record, from: host)
            } catch {
                if isRecorded, isNew, !Task.isCancelled {
                    try? await forget { $0.job == record.job && !$0.hasBegun }
                }
                throw error
            }
            guard isRecorded else { return }
            try await forget { $0.started <= record.started && $0.isSuperseded(by: record.request) }
        }
        // Whoever has learned the job's ID must be able to resume it.
        for await _ in saved {}
        let started = job.job
        return await reconcile([started]).first { $0.id == started.id } ?? started
    }

    private func run(_ job: JobProgress, _ record: RestoreRecord, from host: String) async throws {
        let options = jobs.options
        try? await QuotaReverter(jobs: jobs).revert()
        try await jobs.recording("RestoreBackup", job, from: host) { cluster in
            try await options.repository.withLease(named: job.job.id, isRequired: false) { _ in
                try await Restorer(
                    cluster: cluster,
                    reader: BackupReader(
                        record.request.backup,
                        in: options.repository,
                        wrapper: options.keys
                    ),
                    record: record,
                    job: job,
                    acceptsTokens: options.acceptsTokens
                ).run()
            }
        }
    }

    /// At the limit, it displaces a failed restore that `--skip-existing` can finish just as well.
    private func admit(_ record: RestoreRecord) async throws {
        let value = try record.settingValue()
        guard value.utf8.count <= Self.recordBytesMax else {
            throw CLIError(
                failure: "the request is too large",
                cause: "its names and settings exceed \(Self.recordBytesMax) bytes",
                fix: "change the settings after the restore"
            )
        }
        let others = RestoreRecord.all(in: try await cluster.metadata().clusterSettings).filter {
            $0.job != record.job
        }
        if others.count >= Self.recordsMax {
            let failed = try await jobs.list().filter { $0.state == .failed }.map(\.id)
            guard
                let oldest = others.first(where: {
                    $0.request.replace != true && failed.contains($0.job)
                })
            else {
                throw CLIError(
                    failure: "nothing was restored",
                    cause: "\(others.count) other restores are unfinished",
                    fix: "resume or cancel one of them: martlet backup jobs"
                )
            }
            try await forget { $0.job == oldest.job }
        }
        try await cluster.setHidden(record.settingName, to: value) {
            // Of two nodes that resume a job at once, the later one keeps it.
            guard let other = $0.restore(record.job) else { return }
            if (other.started, other.node) > (record.started, record.node) {
                throw CLIError.restoreSuperseded
            }
        }
    }

    /// Removes the records of jobs, and the positions that they have saved.
    func forget(where isOver: (RestoreRecord) -> Bool) async throws {
        try await cluster.commit("the end of the restore") { image in
            let records = RestoreRecord.all(in: image.clusterSettings)
            let needed = records.filter { !isOver($0) }.map {
                KeptPositions.settingName(of: $0.job)
            }
            let positions = image.clusterSettings.map(\.name).filter {
                $0.hasPrefix(InternalSetting.restorePositionsPrefix) && !needed.contains($0)
            }
            let names: [String] = records.filter(isOver).map(\.settingName) + positions
            return names.isEmpty ? [] : [.clusterConfigured(ClusterConfigChange(removed: names))]
        }
    }
}

extension BackupJob {
    fileprivate init(_ record: RestoreRecord) {
        self.init(id: record.job, phase: "restoring", backup: record.request.backup)
        (kind, node, started) = (.restore, String(record.node, radix: 16), record.started)
    }
}

extension MetadataImage {
    func restore(_ job: String) -> RestoreRecord? {
        RestoreRecord.all(in: clusterSettings).first { $0.job == job }
    }

    /// The IDs of the backups that unfinished restores need.
    var backupsBeingRestored: Set<String> {
        Set(tenancy.tenants.flatMap { topics(of: $0) }.compactMap(\.restoringBackup))
            .union(RestoreRecord.all(in: clusterSettings).map(\.request.backup))
    }
}
