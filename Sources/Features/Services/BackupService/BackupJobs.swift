public import MartletBackup
internal import MartletClientCore
public import MartletController
internal import MartletEnvironment
public import MartletGroups
public import MartletHost
internal import MartletModel
public import MartletNodeRuntime
public import MartletOperations
internal import MartletRemote
internal import MartletResilience
public import MartletResources

/// Runs a node's backups and restores, which read and write only the node's own backup store.
///
/// Its jobs act as `Identity.backup(in:)`, so whoever starts one must have been found to be a cluster admin.
public actor BackupJobs {
    public struct Options: Sendable {
        let repository: BackupRepository

        /// Where a job's transfers count while it runs.
        let pool: MemoryPool

        /// Whether every node can be expected to reach the same store.
        let isShared: Bool
        let nodeName: String

        /// Whether the node accepts OIDC tokens, which makes more ACLs valid.
        let acceptsTokens: Bool

        /// The node's current and older wrapping keys; nil if it has none.
        let keys: (any KeyUnwrapper)?

        /// Reads the node's wrapping key; it returns nil if the node is not encrypted.
        let wrapper: @Sendable () throws -> (any KeyWrapper)?

        public init(
            _ repository: BackupRepository,
            pool: MemoryPool = MemoryPools().requests,
            isShared: Bool,
            nodeName: String,
            acceptsTokens: Bool,
            keys: (any KeyUnwrapper)?,
            wrapper: @escaping @Sendable () throws -> (any KeyWrapper)?
        ) {
            self.repository = repository
            self.pool = pool
            self.isShared = isShared
            self.nodeName = nodeName
            self.acceptsTokens = acceptsTokens
            self.keys = keys
            self.wrapper = wrapper
        }
    }

    private static let cleanupTimeout = Duration.seconds(600)

    /// How long a job waits for a new cluster's identity, and how often it looks.
    private static let identityTimeout = Duration.seconds(10)
    private static let identityPoll = Duration.milliseconds(100)

    let options: Options
    let cluster: ClusterAccess
    let metrics: BackupMetrics
    let log: Log
    let runner: JobRunner
    private var backgroundTasks: [Task<Void, Never>] = []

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
        runner = JobRunner(options)
    }

    /// Takes a backup every `interval` while this node leads the cluster, and keeps `count` of them.
    public func schedule(every interval: Duration, keeping count: Int) {
        backgroundTasks.append(
            Runtime.task { @concurrent in
                var scheduler = BackupScheduler(self, interval: interval, keptCount: count)
                await scheduler.run()
            }
        )
    }

    /// Undoes what killed jobs left behind; their uploads to a shared store are kept for the next backup.
    public func cleanUpAfterRestart() {
        backgroundTasks.append(
            Runtime.task { @concurrent in await QuotaReverter(jobs: self).run() }
        )
        guard !options.isShared else { return }
        backgroundTasks.append(
            Runtime.task { @concurrent in
                try? await self.runner.cleanUpLostJobs(in: self.jobStore())
            }
        )
    }

    /// Interrupts the jobs; call it before the node's shards stop.
    public func stop() async {
        for task in backgroundTasks { task.cancel() }
        await runner.stop()
        for task in backgroundTasks { await task.value }
    }

    /// A job of any node; nil if it is unknown.
    public nonisolated func job(_ id: String) async throws -> BackupJob? {
        var found = await runner.localJobs.first { $0.id == id }
        if let local = found {
            // Another node may have resumed it.
            if local.kind == .restore, local.state == .failed,
                let stored = try? await runner.storedJob(id, in: jobStore(), opens: true),
                stored.started > local.started
            {
                found = stored
            }
        } else {
            found = try await runner.storedJob(id, in: jobStore(), opens: true)
        }
        return await restores.reconcile(found.map { [$0] } ?? []).first { $0.id == id }
    }

    /// The running and recent jobs of all nodes without their lists, oldest first.
    public nonisolated func list() async throws -> [BackupJob] {
        let store = try await jobStore()
        let ids = try await store.ids(in: .running) + store.ids(in: .ended)
        let local = await runner.localJobs.map(\.withoutLists)
        let unread = Set(ids).subtracting(local.filter { $0.state != .failed }.map(\.id)).sorted()
        let stored = try await unread.concurrentMap(limit: BackupLimits.parallelTransfers) {
            [runner] (id) -> [BackupJob] in
            let job = try await runner.storedJob(id, in: store, opens: false)
            return job.map { [$0.withoutLists] } ?? []
        }
        let latest = Dictionary((local + stored.joined()).map { ($0.id, $0) }) {
            $1.started > $0.started ? $1 : $0
        }
        return await restores.reconcile(Array(latest.values)).sorted {
            ($0.started, $0.id) < ($1.started, $1.id)
        }
    }

    /// Asks a job of any node to stop, and returns it; it runs until it has cleaned up.
    ///
    /// A restore that has failed is abandoned, and can no longer be resumed.
    public nonisolated func cancel(_ id: String) async throws -> BackupJob? {
        guard let job = try await job(id) else { return nil }
        if job.state == .failed, job.resumable == true {
            try await restores.forget { $0.job == id }
        }
        if job.state == .running, await !runner.cancel(id) {
            try await jobStore().requestCancellation(of: id)
        }
        return job
    }

    /// Starts a backup for a cluster admin at `host`.
    public func create(
        isFull: Bool,
        by admin: Identity? = nil,
        from host: String
    ) async throws(CLIError) -> BackupJob {
        try await startBackup(isScheduled: false, isFull: isFull, by: admin, from: host).progress
            .job
    }

    public nonisolated var restores: RestoreJobs { RestoreJobs(jobs: self) }

    /// What deleting one of this cluster's backups would lose; nil if it has no such backup.
    public nonisolated func planDeletion(of id: String) async throws -> LossPlan? {
        let (readable, unreadable) = try await options.repository.summaries(of: [id])
        if let damaged = unreadable.first { throw damaged.error }
        let owner: BackupOwner = try await owner()
        let isOwn: Bool =
            if let found = readable.first { owner.mayOwn(found) } else {
                try await options.repository.unfinishedIDs(of: owner).contains(id)
            }
        guard isOwn else { return nil }
        if try await cluster.metadata().backupsBeingRestored.contains(id) {
            throw CLIError(
                failure: "refusing to delete backup \(id)",
                cause: "a restore of it is unfinished",
                fix: "resume or cancel the job, which 'martlet backup jobs' lists"
            )
        }
        return try await options.repository.planDeletion(of: id)
    }

    /// Carries out an approved `planDeletion(of:)`.
    public nonisolated func delete(_ id: String) async throws {
        _ = try await StorePatience.run { try await options.repository.deleteOrDiscard(id) }
    }

    /// Opens the backup with this ID, or `latest`; nil if there is no such ID.
    public nonisolated func open(_ name: String) async throws -> BackupReader? {
        let id = try await resolve(RestoreRequest(backup: name))
        guard try await options.repository.contains(id) else { return nil }
        return try await BackupReader(id, in: options.repository, wrapper: options.keys)
    }

    /// Starts to download and check every object of a backup.
    public nonisolated func verify(_ reader: BackupReader) async throws -> BackupJob {
        let summary = reader.manifest.summary
        let job = JobProgress(nil, of: summary.id, on: options.nodeName)
        job.begin("verifying", bytes: summary.bytes)
        try await runner.start(job, isScheduled: false, in: jobStore()) {
            try await reader.verify { job.add(bytes: $0) }
            let catalog = try await reader.catalogWithoutGroups()
            job.plan(catalog.resources)
            job.record(summary)
            for note in catalog.tenants.flatMap(\.omissions) { job.note(note) }
        }
        return job.job
    }

    nonisolated func resolve(_ request: RestoreRequest) async throws -> String {
        try await options.repository.resolve(request, for: owner(), keys: options.keys)
    }

    nonisolated func startBackup(
        isScheduled: Bool,
        isFull: Bool = false,
        by admin: Identity? = nil,
        from host: String = ""
    ) async throws(CLIError) -> (progress: JobProgress, task: Task<Void, Never>) {
        try await checkReady()
        let owner = try await owner()
        let store = JobStore(options.repository, of: owner)
        let summary = BackupSummary(
            cluster: owner.cluster,
            identity: owner.identity,
            created: Runtime.wallMilliseconds,
            isScheduled: isScheduled
        )
        let job = JobProgress(
            .backup,
            of: summary.id,
            on: options.nodeName,
            for: admin.map { JobAdmin($0, from: host, on: cluster.node) }
        )
        let task = try await runner.start(job, isScheduled: isScheduled, in: store) { [self] in
            try? await QuotaReverter(jobs: self).revert()
            do {
                try await recording("CreateBackup", job, from: host) { cluster in
                    let storeGuard =
                        options.isShared
                        ? StoreGuard(cluster: cluster, repository: options.repository, log: log)
                        : nil
                    let notes = try await storeGuard?.verify() ?? []
                    let finished = try await take(summary, isFull: isFull, of: cluster, job)
                    for note in notes { job.note(note) }
                    job.record(finished)
                    if let lacking = job.job.failures, !lacking.isEmpty {
                        throw CLIError.incompleteBackup(
                            summary.id,
                            "it lacks \(lacking.abridged())"
                        )
                    }
                    metrics.noteCompleted(finished)
                }
            } catch {
                metrics.noteFailure(job.isCancelled ? nil : CLIError(ofJob: error))
                throw error
            }
            guard !options.isShared else { return }
            job.note(
                "the backup is in the node's data directory: copy it elsewhere, or set --backup-store"
            )
        }
        return (job, task)
    }

    /// Writes a backup, and then deletes the uploads that no later one is to continue from.
    private nonisolated func take(
        _ summary: BackupSummary,
        isFull: Bool,
        of cluster: ClusterAccess,
        _ job: JobProgress
    ) async throws -> BackupSummary {
        do {
            let finished: BackupSummary = try await write(summary, isFull: isFull, of: cluster, job)
            await discardUnfinished(of: summary.owner, keeping: 0)
            return finished
        } catch {
            // The node's own disk, or a full store, needs the space more.
            let isKept: Bool =
                options.isShared && !job.isCancelled && (error as? ObjectStoreError)?.isFull != true
            await discardUnfinished(
                of: summary.owner,
                keeping: isKept ? BackupLimits.unfinishedMax : 0
            )
            if isKept, job.job.bytes > 0 {
                job.note(
                    "the next backup reuses its uploads; to free them: martlet backup delete \(summary.id)"
                )
            }
            throw error
        }
    }

    /// If it fails, or another job is running, the next backup tries again.
    private nonisolated func discardUnfinished(of owner: BackupOwner, keeping count: Int) async {
        await runner.cleanups.run(for: Self.cleanupTimeout) {
            [runner, repository = options.repository] in
            if count == 0 { try? await runner.cleanUpLostJobs(in: JobStore(repository, of: owner)) }
            guard let ids = try? await repository.unfinishedIDs(of: owner) else { return }
            _ = try? await repository.discardUploads(of: Array(ids.dropFirst(count)))
        }
    }

    private nonisolated func write(
        _ summary: BackupSummary,
        isFull: Bool,
        of cluster: ClusterAccess,
        _ job: JobProgress
    ) async throws -> BackupSummary {
        try await options.repository.withLease(named: job.job.id) { lease in
            let writer = try await BackupWriter(
                summary,
                in: options.repository,
                lease: lease,
                wrapper: try options.wrapper(),
                isFull: isFull,
                runningSince: runner.startTime
            ) { job.add(bytes: $0) }
            do {
                var creator = BackupCreator(cluster: cluster, writer: writer, job: job)
                return try await creator.run()
            } catch {
                await runner.cleanups.run(for: Self.cleanupTimeout) { await writer.suspend() }
                throw error
            }
        }
    }

    /// This cluster, once it has its identity.
    nonisolated func owner() async throws(CLIError) -> BackupOwner {
        try await Retry.run(
            for: Self.identityTimeout,
            backoff: .constant(Self.identityPoll),
            while: { (_: CLIError) in true }
        ) { () async throws(CLIError) in
            guard let identity = await cluster.node.metadata()?.identity else {
                throw CLIError(
                    failure: "this node does not know the cluster's identity yet",
                    cause: "the cluster is starting, or has no quorum",
                    fix: "check the cluster, and try again: martlet cluster health"
                )
            }
            return BackupOwner(cluster: cluster.runtime.settings.cluster.hex, identity: identity)
        }
    }

    nonisolated func jobStore() async throws(CLIError) -> JobStore {
        JobStore(options.repository, of: try await owner())
    }

    /// Throws unless the cluster can run jobs.
    nonisolated func checkReady() async throws(CLIError) {
        let memberCount = await cluster.node.metadata()?.members.count ?? 0
        guard options.isShared || memberCount <= 1 else {
            throw CLIError(
                failure: "the cluster has no object store for backups",
                cause: "the default store is inside one node's data directory",
                fix: "start every node with the same --backup-store"
            )
        }
    }

    /// Runs a job, and writes its outcome to the log and the audit log.
    nonisolated func recording(
        _ action: String,
        _ job: JobProgress,
        from host: String,
        _ body: (ClusterAccess) async throws -> Void
    ) async throws {
        let id = job.job.backup
        func record(_ error: CLIError?) async {
            let fields: [LogRecord.Field] = [.text("job", action), .text("backup", id)]
            log.tell(
                error.map {
                    LogRecord(.error, "a backup job failed", fields + [.text("reason", "\($0)")])
                }
                    ?? LogRecord(.info, "a backup job finished", fields)
            )
            cluster.runtime.audit.record(
                AuditEvent(
                    time: Runtime.wallMilliseconds,
                    identity: .backup(in: .default),
                    host: host,
                    api: .http,
                    action: action,
                    resource: "backup \(id)",
                    outcome: error == nil ? .succeeded : .failed
                )
            )
            // A cancelled job is not reported as done, so it need not wait.
            try? await cluster.node.awaitAudit()
        }
        do {
            try await body(ClusterAccess(node: cluster.node, runtime: cluster.runtime, host: host))
            await record(nil)
        } catch {
            await record(job.explain(error))
            throw error
        }
    }
}
