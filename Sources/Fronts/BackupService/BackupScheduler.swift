internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletTelemetry

/// Takes scheduled backups while its node leads the control group, and deletes the expired ones.
///
/// The store is the schedule's only state, so a new leader continues where a failed one stopped. A
/// node that loses the leadership finishes its backup; an overlap costs only a second copy.
struct BackupScheduler {
    private static let pollMax = Duration.seconds(10)
    private static let retryMax = Duration.seconds(300)

    private let jobs: BackupJobs
    private let interval: Duration
    private let keptCount: Int

    init(_ jobs: BackupJobs, interval: Duration, keptCount: Int) {
        self.jobs = jobs
        self.interval = interval
        self.keptCount = keptCount
    }

    /// Returns when its task is cancelled.
    func run() async {
        // Manifests never change, so each is read once.
        var known: [String: BackupSummary?] = [:]
        var pause = min(interval / 4, Self.pollMax)
        while (try? await Task.sleep(for: pause)) != nil {
            pause = min(interval / 4, Self.pollMax)
            guard await leadsCluster() else { continue }
            do {
                try await jobs.checkReady()
                guard isDue(after: try await summaries(&known)) else { continue }
                guard (try? await jobs.create(jobs.newSummary(isScheduled: true))) != nil else {
                    // The job has logged and counted its failure.
                    pause = min(interval, Self.retryMax)
                    continue
                }
                let expired = try await summaries(&known).expired(
                    of: jobs.clusterID,
                    keeping: keptCount
                )
                try await jobs.options.repository.delete(expired)
            } catch {
                guard !Task.isCancelled else { return }
                jobs.metrics.noteFailure()
                let reason = LogRecord.Field.text("reason", "\(BackupError(error))")
                jobs.log.tell(LogRecord(.error, "the backup schedule failed", [reason]))
                pause = min(interval, Self.retryMax)
            }
        }
    }

    private func isDue(after summaries: [BackupSummary]) -> Bool {
        // A backup from a clock that was far ahead must not stop the schedule.
        let now = Date().milliseconds
        return !summaries.contains {
            $0.isScheduled && Duration.milliseconds(abs(now - max(0, $0.created))) < interval
        }
    }

    /// This cluster's readable backups, oldest first.
    private func summaries(_ known: inout [String: BackupSummary?]) async throws -> [BackupSummary]
    {
        var current: [String: BackupSummary?] = [:]
        for id in try await jobs.options.repository.ids() {
            let summary =
                if let cached = known[id] { cached } else {
                    try await jobs.options.repository.summaries(of: [id]).readable.first
                }
            current.updateValue(summary, forKey: id)
        }
        known = current
        let own = current.values.compactMap(\.self).filter { $0.cluster == jobs.clusterID }
        for summary in own { jobs.metrics.noteExisting(summary) }
        return own.sorted { $0.created < $1.created }
    }

    private func leadsCluster() async -> Bool {
        let (answers, continuation) = AsyncStream.makeStream(of: Bool.self)
        jobs.cluster.runtime.execute(on: .home, with: BackupFront.self) {
            continuation.yield($0.leadsCluster)
        }
        return await answers.first { _ in true } ?? false
    }
}
