internal import MartletBackup
internal import MartletEnvironment
public import MartletFormats
internal import MartletGroups
internal import MartletHost
internal import MartletModel
public import MartletNodeRuntime
internal import Synchronization

/// The counters and the health of a node's backups.
public final class BackupMetrics: Sendable {
    private struct Values {
        var lastSuccess: UInt64 = 0
        var completed: UInt64 = 0
        var failed: UInt64 = 0
        var uploadedBytes: UInt64 = 0
        var failure: (error: CLIError, at: Runtime.Instant, isOfPoll: Bool)?

        /// Since when a scheduled backup may be due, and how long it may take.
        var due: (since: Runtime.Instant, limit: Duration)?
    }

    /// How long a failure is reported, because the next backup may succeed on another node.
    private static let failureLifetime = Duration.seconds(3_600)

    private let values = Mutex(Values())

    public init() {}

    /// The front that adds them to the node's metrics.
    public var front: FrontFactory { { BackupFront($0, metrics: self) } }

    /// Records a backup of this cluster that any node has taken.
    func noteExisting(_ summary: BackupSummary) {
        guard summary.unavailable == nil else { return }
        values.withLock {
            $0.lastSuccess = max($0.lastSuccess, UInt64(clamping: summary.created / 1_000))
        }
    }

    func noteCompleted(_ summary: BackupSummary) {
        noteExisting(summary)
        values.withLock {
            $0.completed += 1
            $0.failure = nil
            // The store can still hang before the schedule's next poll.
            $0.due?.since = .now
            $0.uploadedBytes += UInt64(summary.uploadedBytes)
        }
    }

    /// `error` is nil for a job that was cancelled; the failure of a poll ends once no backup is due.
    func noteFailure(_ error: CLIError?, isOfPoll: Bool = false) {
        values.withLock {
            $0.failed += 1
            if let error { $0.failure = (error, .now, isOfPoll) }
        }
    }

    /// Notes that a scheduled backup should finish within `limit`, or for nil that none is due.
    func noteDue(within limit: Duration?) {
        values.withLock {
            let since = $0.due?.since ?? .now
            $0.due = limit.map { (since, $0) }
            if limit == nil, $0.failure?.isOfPoll == true { $0.failure = nil }
        }
    }

    /// Leaves the schedule's problems to the new leader, which tries at once.
    func noteHandover() { values.withLock { ($0.failure, $0.due) = (nil, nil) } }

    public var condition: Condition? {
        let values = values.withLock { $0 }
        if let (error, time, _) = values.failure, time.duration(to: .now) < Self.failureLifetime {
            let finding = "the latest backup failed: \(error.failure): \(error.cause)"
            let fix = "\(error.fix); then run 'martlet backup create'"
            return Condition(.backups, .warning, finding, fix: fix)
        }
        guard let due = values.due, due.since + due.limit < .now else { return nil }
        let fix = "check that the store responds, then see the progress with 'martlet backup jobs'"
        return Condition(.backups, .warning, "a scheduled backup is overdue", fix: fix)
    }

    fileprivate func write(into page: inout Exposition) {
        let values = values.withLock { $0 }
        page.write(.backupLastSuccess, values.lastSuccess)
        page.write(.backupsCompleted, values.completed)
        page.write(.backupsFailed, values.failed)
        page.write(.backupUploadedBytes, values.uploadedBytes)
    }
}

/// Shows the backup metrics, and tells the scheduler whether its node leads the control group.
final class BackupFront: ProtocolFront {
    private let shard: Shard
    private let router: Router<BackupFront>
    private let metrics: BackupMetrics

    init(_ context: FrontContext, metrics: BackupMetrics) {
        shard = context.shard
        router = Router(context.routes)
        self.metrics = metrics
        router.attach(self)
    }

    /// Only the home shard has the control group.
    var leadsCluster: Bool { shard.servingTerm(.control) != nil }

    var connectionCount: Int { 0 }

    func advance(to now: Instant) {}

    func deliver(_ effects: ShardEffects) {}

    func flush() {}

    func beginShutdown() {}

    func writeMetrics(into page: inout Exposition) {
        if router.shard == .home { metrics.write(into: &page) }
    }
}
