internal import MartletBackup
internal import MartletClientCore
internal import MartletEnvironment
internal import MartletGroups
internal import MartletHost
internal import MartletRemote

/// Runs a node's jobs, and shares their state with the other nodes through a `JobStore`.
///
/// A job does not depend on its record, so a restore also works from a read-only store.
actor JobRunner {
    private struct Entry {
        let progress: JobProgress
        let isScheduled: Bool
        let task: Task<Void, Never>

        /// False once only its result remains to be reported.
        var isWorking = true
    }

    /// A job looks for a cancellation at this interval, and reports its progress less often.
    private static let pollInterval = Duration.seconds(1)
    private static let pollsPerReport = 5
    private static let reportTimeout = Duration.seconds(20)

    /// The age of its record at which another node's job counts as lost.
    private static let silenceMillisecondsMax: Int64 = 120_000

    /// How long a slow store delays the response to a start, or the node's shutdown.
    private static let delayMax = Duration.seconds(3)

    private static let waitingNote: String =
        "the job had to wait for its store, which was throttled or unavailable"

    nonisolated let cleanups = Cleanups()

    /// When this process started, in milliseconds since 1970.
    nonisolated let startTime = Runtime.wallMilliseconds
    private let options: BackupJobs.Options

    /// Oldest first.
    private var entries: [Entry] = []
    private var isStopping = false

    init(_ options: BackupJobs.Options) { self.options = options }

    /// Starts a job, and returns its task once other nodes can see it.
    @discardableResult
    func start(
        _ progress: JobProgress,
        isScheduled: Bool,
        in store: JobStore,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws(CLIError) -> Task<Void, Never> {
        guard !isStopping else { throw CLIError(ofJob: CancellationError()) }
        if let running = entries.first(where: { $0.isWorking && $0.isScheduled == isScheduled })?
            .progress.job
        {
            throw CLIError(
                failure: "this node is still \(running.phase) backup \(running.backup)",
                cause: "a node runs one job at a time, which continues without its client",
                fix:
                    "use another node, or wait for it: martlet backup resume \(running.id)"
            )
        }
        let announcement = Runtime.task { [cleanups] in
            await cleanups.run(for: Self.delayMax) {
                try? await store.report(running: progress.job, at: Runtime.wallMilliseconds)
            }
        }
        let task = Runtime.task { @concurrent in
            await announcement.value
            await self.run(progress, in: store, body)
        }
        entries.removeAll { $0.progress.job.id == progress.job.id }
        let ended = entries.indices.filter {
            entries[$0].isScheduled == isScheduled && entries[$0].progress.job.state != .running
        }
        if ended.count >= BackupLimits.endedJobsMax { entries.remove(at: ended[0]) }
        entries.append(Entry(progress: progress, isScheduled: isScheduled, task: task))
        await announcement.value
        return task
    }

    /// Interrupts the jobs, and gives them a moment to clean up.
    func stop() async {
        isStopping = true
        let timer = Runtime.task { [cleanups] in
            try? await Runtime.sleep(for: Self.delayMax)
            cleanups.abort()
        }
        for entry in entries { entry.task.cancel() }
        for entry in entries { await entry.task.value }
        timer.cancel()
    }

    var localJobs: [BackupJob] { entries.map(\.progress.job) }

    /// Returns false if the job is not one of this process.
    @discardableResult
    func cancel(_ id: String, because reason: CLIError = .jobCancelled) -> Bool {
        guard let entry = entries.first(where: { $0.progress.job.id == id }) else { return false }
        entry.progress.markCancelled(reason)
        entry.task.cancel()
        return true
    }

    /// A job of another process, with its encrypted details if `opens`.
    func storedJob(_ id: String, in store: JobStore, opens: Bool) async throws -> BackupJob? {
        guard let record = try await store.record(id) else { return nil }
        if isLost(record) { return try await outcome(ofLost: record.job) }
        return opens ? await record.opened(with: options.keys) : record.job
    }

    /// Ends the records of jobs whose nodes were killed, and deletes what their backups had uploaded.
    func cleanUpLostJobs(in store: JobStore) async throws {
        for id in try await store.ids(in: .running)
        where !localJobs.contains(where: { $0.id == id }) {
            guard let record = try await store.record(id), record.job.state == .running else {
                try await store.forgetRunning(id)
                continue
            }
            guard isLost(record) else { continue }
            // Another node may only seem lost, so its lease is left to expire.
            if isOfEarlierProcess(record) { try await options.repository.breakLease(id) }
            if record.job.kind == .backup {
                guard try await options.repository.discardUploads(of: [record.job.backup]) != nil
                else { continue }
            }
            let ended = try await outcome(ofLost: record.job)
            try await store.report(ended: ended, at: Runtime.wallMilliseconds, wrapper: nil)
        }
    }

    private func isOfEarlierProcess(_ record: JobStore.Record) -> Bool {
        record.job.node == options.nodeName && record.updated < startTime
    }

    private func isLost(_ record: JobStore.Record) -> Bool {
        let isSilent = record.updated < Runtime.wallMilliseconds - Self.silenceMillisecondsMax
        return record.job.state == .running && (isSilent || isOfEarlierProcess(record))
    }

    private func outcome(ofLost job: BackupJob) async throws -> BackupJob {
        if job.kind == .backup,
            let summary = try await options.repository.summaries(
                of: [job.backup],
                reportsMissing: true
            ).readable.first
        {
            let lack = CLIError.incompleteBackup(job.backup, "some resources could not be read")
            var finished = job.ended(summary.unavailable == nil ? nil : lack)
            (finished.totalBytes, finished.uploadedBytes) = (summary.bytes, summary.uploadedBytes)
            return finished
        }
        return job.lost
    }

    private nonisolated func run(
        _ progress: JobProgress,
        in store: JobStore,
        _ body: @Sendable () async throws -> Void
    ) async {
        // Not a child task, because a cancelled job is alive until it has cleaned up.
        let reporter = Runtime.task { await self.report(progress, to: store) }
        let watcher = progress.admin.map { admin in
            Runtime.task {
                guard let reason = await admin.awaitLoss() else { return }
                await self.cancel(progress.job.id, because: reason)
            }
        }
        var failure: CLIError?
        do {
            let byteCount = options.repository.transfers * BackupLimits.transferBytes
            let charge = PoolCharge(byteCount, to: options.pool)
            defer { withExtendedLifetime(charge) {} }
            try await StorePatience.run(onWait: { _ in progress.note(Self.waitingNote) }, body)
        } catch {
            failure = progress.explain(error)
        }
        watcher?.cancel()
        await watcher?.value
        reporter.cancel()
        await reporter.value
        await finishWork(of: progress)
        let ended = progress.job.ended(failure)
        await cleanups.run(for: Self.reportTimeout) { [options] in
            let now = Runtime.wallMilliseconds
            do {
                try await store.report(ended: ended, at: now, wrapper: options.wrapper())
            } catch {
                var brief = ended.withoutNames
                brief.notes = ["only node \(options.nodeName) has the job's details"]
                try? await store.report(ended: brief, at: now, wrapper: nil)
            }
        }
        progress.update { $0 = ended }
    }

    private func finishWork(of progress: JobProgress) {
        guard let index = entries.firstIndex(where: { $0.progress === progress }) else { return }
        entries[index].isWorking = false
    }

    private func report(_ progress: JobProgress, to store: JobStore) async {
        var polls = 0
        while (try? await Runtime.sleep(for: Self.pollInterval)) != nil {
            polls += 1
            let job = progress.job
            if (try? await store.isCancellationRequested(of: job.id)) == true { cancel(job.id) }
            guard polls.isMultiple(of: Self.pollsPerReport) else { continue }
            try? await store.report(running: job, at: Runtime.wallMilliseconds)
        }
    }
}

extension BackupJob {
    /// This job after its node has failed.
    var lost: BackupJob {
        ended(
            CLIError(
                failure: "the job was lost",
                cause:
                    "node \(node) was restarted, is down, or cannot reach the backup store",
                fix: "start it again"
            )
        )
    }
}
