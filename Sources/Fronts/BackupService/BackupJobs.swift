public import MartletBackup
internal import FoundationEssentials
internal import MartletClientCore
internal import MartletController
internal import MartletModel
public import MartletNodeClient
public import MartletNodeRuntime
internal import MartletSessions
public import MartletTelemetry

/// Runs a node's backups and restores, which read and write only the node's own backup store.
///
/// Its jobs act as `Identity.backup(in:)`, so whoever starts one must have been found to be a cluster admin.
public actor BackupJobs {
    public struct Options: Sendable {
        let repository: BackupRepository

        /// Whether every node can be expected to reach the same store.
        let isShared: Bool

        /// Reads the node's wrapping key; it returns nil if the node is not encrypted.
        let wrapper: @Sendable () throws -> (any KeyWrapper)?

        public init(
            _ repository: BackupRepository,
            isShared: Bool,
            wrapper: @escaping @Sendable () throws -> (any KeyWrapper)?
        ) {
            self.repository = repository
            self.isShared = isShared
            self.wrapper = wrapper
        }
    }

    /// Finished jobs whose state can still be read.
    private static let rememberedJobsMax = 16

    let options: Options
    let cluster: ClusterAccess
    let metrics: BackupMetrics
    let log: Log

    /// The jobs that the admin API started, oldest first; only the last can be running.
    private var jobs: [JobProgress] = []
    private var task: Task<Void, Never>?
    private var scheduler: Task<Void, Never>?

    public init(
        _ node: LocalNode,
        _ runtime: NodeRuntime,
        _ options: Options,
        metrics: BackupMetrics,
        log: Log
    ) {
        cluster = ClusterAccess(node: node, runtime: runtime)
        self.options = options
        self.metrics = metrics
        self.log = log
    }

    nonisolated var clusterID: String { cluster.runtime.settings.cluster.hex }

    /// Takes a backup every `interval` while this node leads the cluster, and keeps `count` of them.
    public func schedule(every interval: Duration, keeping count: Int) {
        scheduler = Task { @concurrent in
            await BackupScheduler(self, interval: interval, keptCount: count).run()
        }
    }

    /// Interrupts the jobs; call it before the node's shards stop.
    public func stop() async {
        let tasks = [scheduler, task].compactMap(\.self)
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    public func job(_ id: String) -> BackupJob? { jobs.map(\.job).first { $0.id == id } }

    /// Starts a backup for a cluster admin at `host`.
    public func create(isFull: Bool, from host: String) async throws(BackupError) -> BackupJob {
        let summary = newSummary(isScheduled: false)
        return try await start(JobProgress(phase: "copying", backup: summary.id)) { [self] job in
            try await create(summary, isFull: isFull, from: host, job)
        }
    }

    /// Deletes one of this cluster's backups, and returns whether it existed.
    public nonisolated func delete(_ id: String) async throws(BackupError) -> Bool {
        do {
            let (readable, unreadable) = try await options.repository.summaries(of: [id])
            if let damaged = unreadable.first { throw damaged.error }
            guard readable.first?.cluster == clusterID else { return false }
            try await options.repository.delete([id])
            return true
        } catch {
            throw BackupError(error)
        }
    }

    /// Starts a restore for a cluster admin at `host`.
    public func restore(
        _ request: RestoreRequest,
        from host: String
    ) async throws(BackupError) -> BackupJob {
        try await start(JobProgress(phase: "checking", backup: request.backup)) { [self] job in
            try await recording("RestoreBackup", request.backup, from: host) { cluster in
                try await options.repository.withLease(isRequired: false) { _ in
                    let wrapper = try options.wrapper()
                    let reader = try await BackupReader(
                        request.backup,
                        in: options.repository,
                        wrapper: wrapper
                    )
                    try await Restorer(cluster: cluster, reader: reader, request: request, job: job)
                        .run()
                }
            }
        }
    }

    nonisolated func newSummary(isScheduled: Bool) -> BackupSummary {
        BackupSummary(cluster: clusterID, created: Date().milliseconds, isScheduled: isScheduled)
    }

    nonisolated func create(
        _ summary: BackupSummary,
        isFull: Bool = false,
        from host: String = "",
        _ job: JobProgress? = nil
    ) async throws {
        do {
            try await recording("CreateBackup", summary.id, from: host) { cluster in
                let finished = try await options.repository.withLease { lease in
                    let writer = try await BackupWriter(
                        summary,
                        in: options.repository,
                        lease: lease,
                        wrapper: try options.wrapper(),
                        isFull: isFull
                    ) { job?.add(bytes: $0) }
                    return try await BackupCreator(cluster: cluster, writer: writer).run()
                }
                metrics.noteCompleted(finished)
                job?.record(finished)
            }
        } catch {
            metrics.noteFailure()
            throw error
        }
        if !options.isShared {
            job?.note(
                "the backup is in the node's data directory: copy it elsewhere, or set --backup-store"
            )
        }
    }

    /// Throws unless the cluster can run jobs.
    nonisolated func checkReady() async throws(BackupError) {
        let image = await cluster.node.metadata()
        guard let image, let level = image.level, level >= .dataMovement else {
            throw BackupError(
                failure: "the cluster cannot take or restore backups yet",
                cause: "they need feature level \(FeatureLevel.dataMovement), on every node",
                fix: "finish the upgrade: martlet cluster upgrade"
            )
        }
        guard options.isShared || image.members.count <= 1 else {
            throw BackupError(
                failure: "the cluster has no object store for backups",
                cause: "the default store is inside one node's data directory",
                fix: "start every node with the same --backup-store"
            )
        }
    }

    private func start(
        _ job: JobProgress,
        _ body: @escaping @Sendable (JobProgress) async throws -> Void
    ) async throws(BackupError) -> BackupJob {
        try await checkReady()
        if let running = jobs.last?.job, running.state == .running {
            throw BackupError(
                failure: "this node is still \(running.phase) backup \(running.backup)",
                cause: "a node runs one job at a time, which continues without its client",
                fix: "wait for it to finish, or use another node"
            )
        }
        jobs = jobs.suffix(Self.rememberedJobsMax) + [job]
        task = Task { @concurrent in
            do {
                try await body(job)
                job.end(nil)
            } catch {
                job.end(BackupError(error))
            }
        }
        return job.job
    }

    /// Runs a job, and writes its outcome to the log and the audit log.
    private nonisolated func recording(
        _ action: String,
        _ id: String,
        from host: String,
        _ body: (ClusterAccess) async throws -> Void
    ) async throws {
        func record(_ error: BackupError?) async {
            let fields: [LogRecord.Field] = [.text("job", action), .text("backup", id)]
            log.tell(
                error.map {
                    LogRecord(.error, "a backup job failed", fields + [.text("reason", "\($0)")])
                }
                    ?? LogRecord(.info, "a backup job finished", fields)
            )
            guard await cluster.node.metadata()?.tenancy.requiresAuthentication == true else {
                return
            }
            cluster.runtime.audit.record(
                AuditEvent(
                    time: Date().milliseconds,
                    identity: .backup(in: .default),
                    host: host,
                    api: .http,
                    action: action,
                    resource: "backup \(id)",
                    outcome: error == nil ? .succeeded : .failed
                )
            )
        }
        do {
            try await body(ClusterAccess(node: cluster.node, runtime: cluster.runtime, host: host))
            await record(nil)
        } catch {
            await record(BackupError(error))
            throw error
        }
    }
}
