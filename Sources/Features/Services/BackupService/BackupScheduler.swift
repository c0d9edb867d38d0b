internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletRemote

/// Takes scheduled backups while its node leads the control group, and deletes the expired ones.
///
/// The store is the schedule's only state, so a new leader continues where a failed one stopped. A
/// node that loses the leadership finishes its backup; an overlap costs only a second copy.
struct BackupScheduler {
    private static let pollMax = Duration.seconds(10)
    private static let pollRetryMax = Duration.seconds(60)
    private static let retryMax = Duration.seconds(300)

    /// How long objects without a manifest are kept, which is the time to copy a backup into the store.
    private static let grace = Duration.seconds(24 * 3_600)

    private let jobs: BackupJobs
    private let interval: Duration
    private let keptCount: Int

    /// A cache of the backups in the store; nil for those that are unreadable or not this cluster's.
    private var known: [String: BackupSummary?] = [:]

    init(_ jobs: BackupJobs, interval: Duration, keptCount: Int) {
        self.jobs = jobs
        self.interval = interval
        self.keptCount = keptCount
    }

    /// Returns when its task is cancelled.
    mutating func run() async {
        var leads = false
        var pause = min(interval / 4, Self.pollMax)
        while (try? await Runtime.sleep(for: pause)) != nil {
            pause = min(interval / 4, Self.pollMax)
            let hasLed = leads
            leads = await leadsCluster()
            if hasLed, !leads { jobs.metrics.noteHandover() }
            guard leads else { continue }
            var isPolling = true
            // A store that hangs never tells whether a backup is due.
            let limit = max(interval, Self.retryMax)
            jobs.metrics.noteDue(within: limit)
            do {
                try await jobs.checkReady()
                let owner = try await jobs.owner()
                let existing = try await summaries(of: owner)
                let isNeeded = isDue(after: existing)
                jobs.metrics.noteDue(within: isNeeded ? limit : nil)
                guard isNeeded else { continue }
                let (progress, task) = try await jobs.startBackup(isScheduled: true)
                isPolling = false
                await task.value
                // An incomplete backup counts, or a long outage would fill the store.
                guard progress.job.totalBytes != nil else {
                    // The job has logged and counted its failure.
                    pause = progress.isCancelled ? interval : min(interval, Self.retryMax)
                    continue
                }
                try await StorePatience.run { try await expireBackups(of: owner) }
            } catch {
                guard !Task.isCancelled else { return }
                jobs.metrics.noteFailure(CLIError(ofJob: error), isOfPoll: isPolling)
                let reason = LogRecord.Field.text("reason", "\(CLIError(ofJob: error))")
                jobs.log.tell(LogRecord(.error, "the backup schedule failed", [reason]))
                pause = min(interval, Self.pollRetryMax)
            }
        }
    }

    private func isDue(after summaries: [BackupSummary]) -> Bool {
        // A backup from a clock that was far ahead must not stop the schedule.
        let now = Runtime.wallMilliseconds
        return !summaries.contains {
            $0.isScheduled && Duration.milliseconds(abs(now - max(0, $0.created))) < interval
        }
    }

    private mutating func expireBackups(of owner: BackupOwner) async throws {
        // A backup that could not be read before would otherwise never expire.
        known = known.filter { $0.value != nil }
        let own = try await summaries(of: owner)
        // A manifest whose write timed out can appear after its data has been collected.
        let scheduled = own.filter(\.isScheduled).map(\.id)
        let intact = try await jobs.options.repository.completeIDs(among: scheduled)
        let damaged = Set(scheduled).subtracting(intact)
        let expired = own.expired(of: owner, keeping: keptCount, damaged: damaged)
        let image = try await jobs.cluster.metadata()
        guard image.deletionPause == nil, image.identity == owner.identity else { return }
        let needed = image.backupsBeingRestored
        try await jobs.options.repository.delete(
            expired.filter { !needed.contains($0) },
            grace: Self.grace
        )
    }

    /// This cluster's readable backups, oldest first.
    private mutating func summaries(of owner: BackupOwner) async throws -> [BackupSummary] {
        var current: [String: BackupSummary?] = [:]
        for id in try await jobs.options.repository.ids() {
            let summary =
                if let cached = known[id] { cached } else { try await ownSummary(id, of: owner) }
            current.updateValue(summary, forKey: id)
        }
        known = current
        let own = current.values.compactMap(\.self)
        for summary in own { jobs.metrics.noteExisting(summary) }
        return own.sorted { ($0.created, $0.id) < ($1.created, $1.id) }
    }

    /// Returns nil unless there is evidence that this cluster took the backup, and not a predecessor.
    private func ownSummary(_ id: String, of owner: BackupOwner) async throws -> BackupSummary? {
        let repository = jobs.options.repository
        guard let summary = try await repository.summaries(of: [id]).readable.first,
            owner.mayOwn(summary)
        else { return nil }
        if summary.identity != nil { return summary }
        if owner.identity == nil, summary.created >= jobs.runner.startTime { return summary }
        // Topic IDs are random, and a restore assigns new ones.
        let catalog = try? await BackupReader(id, in: repository, wrapper: jobs.options.keys)
            .catalogWithoutGroups()
        let topics =
            catalog?.tenants.flatMap(\.topics).filter { !SystemTopic.isReserved($0.name) } ?? []
        let ids = Set(topics.map(\.id))
        return try await jobs.cluster.metadata().topics.contains { ids.contains($0.id.text) }
            ? summary : nil
    }

    private func leadsCluster() async -> Bool {
        let (answers, continuation) = AsyncStream.makeStream(of: Bool.self)
        jobs.cluster.runtime.execute(on: .home, with: BackupFront.self) {
            continuation.yield($0.leadsCluster)
        }
        return await answers.first { _ in true } ?? false
    }
}
