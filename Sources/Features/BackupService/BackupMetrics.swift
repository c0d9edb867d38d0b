internal import MartletBackup
internal import MartletGroups
internal import MartletModel
public import MartletSessions
internal import MartletTelemetry
internal import Synchronization

/// The counters of a node's backups.
public final class BackupMetrics: Sendable {
    private struct Values {
        var lastSuccess: UInt64 = 0
        var completed: UInt64 = 0
        var failed: UInt64 = 0
        var uploadedBytes: UInt64 = 0
    }

    private let values = Mutex(Values())

    public init() {}

    /// The front that adds them to the node's metrics.
    public var front: FrontFactory { { BackupFront($0, metrics: self) } }

    /// Records a backup of this cluster that any node has taken.
    func noteExisting(_ summary: BackupSummary) {
        values.withLock {
            $0.lastSuccess = max($0.lastSuccess, UInt64(clamping: summary.created / 1_000))
        }
    }

    func noteCompleted(_ summary: BackupSummary) {
        noteExisting(summary)
        values.withLock {
            $0.completed += 1
            $0.uploadedBytes += UInt64(summary.uploadedBytes)
        }
    }

    func noteFailure() { values.withLock { $0.failed += 1 } }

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
