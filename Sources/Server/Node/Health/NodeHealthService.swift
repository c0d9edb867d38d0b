internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import Synchronization

/// Connects a node's background jobs and storage events to its health checks.
final class NodeHealthService: Sendable {
    let board = ConditionBoard()
    private let tasks = Mutex<[Task<Void, Never>?]>([])

    /// The jobs that use the home shard, until it has started.
    private let waiting = Mutex<[@Sendable () async -> Void]>([])

    func start(
        _ configuration: NodeConfiguration,
        _ diagnostics: DiagnosticsService,
        _ jobs: JobWatch,
        metrics: ServiceMetrics,
        log: Log
    ) {
        let (monitor, board) = (HealthMonitor(diagnostics, log: log), board)
        // The shards keep the metrics' writers, and the monitor refers to the home shard.
        metrics.add { [weak monitor] in monitor?.writeMetrics(into: &$0) }
        let backups = LocalBackupWatch(
            configuration: configuration,
            node: jobs.node,
            runtime: jobs.runtime
        )
        let started: [Task<Void, Never>?] = [
            Task { await monitor.run() },
            Task { await KeyWatch(node: configuration).run(reportingTo: board) },
            Task { await AddressWatch(node: configuration).run(reportingTo: board) },
            VaultTokenRenewal.start(for: configuration.wrappingKey, log: log, board: board),
        ]
        tasks.withLock { $0 = started }
        waiting.withLock {
            $0 = [{ await jobs.run(reportingTo: board) }, { await backups.run() }]
        }
    }

    func homeShardStarted() {
        for job in waiting.withLock({ exchange(&$0, with: []) }) {
            let task = Task { await job() }
            tasks.withLock { $0.append(task) }
        }
    }

    /// Call it before the shards stop.
    func stop() { for task in tasks.withLock({ exchange(&$0, with: []) }) { task?.cancel() } }

    /// Tiering repeats a warning at least every minute while its cause lasts.
    func observing(_ tiering: TieringSettings) -> TieringSettings {
        var settings = tiering
        let page = "see docs/operations/object-store.md#tiered-storage"
        settings.warn = { [board] problem in
            tiering.warn(problem)
            let fix = "check --object-store and its credentials; \(page)"
            board.raise(.tiering, Condition(.tiering, .warning, problem, fix: fix), forMinutes: 3)
        }
        settings.noteDamage = { [board] reason, records in
            let finding = "an object was missing or damaged in the last hour: \(reason)"
            var fix = "restore it from the store's versions"
            if let records {
                let tenant = TenantName.split(records.topic).map { " as a user of \($0.tenant)" }
                fix +=
                    ", or run 'martlet topic accept-loss \(TenantName.localName(of: records.topic)) "
                    + "--partition \(records.partition) --offsets \(records.span)'\(tenant ?? "")"
            }
            fix += "; \(page)"
            let condition = Condition(.tiering, .critical, finding, fix: fix)
            board.raise(.tieredDamage, condition, forMinutes: 60)
        }
        settings.noteRepair = { [board] in board.set(.tieredDamage, to: []) }
        return settings
    }
}

extension ConditionBoard {
    func note(_ event: ShardEvent) {
        switch event {
        case .corruptionFound, .recordsUnreadable, .recordRepair(_, _, .found),
            .valueRepair(_, _, .found):
            noteDamage()
        case .snapshotFailed(let group, let reason):
            let finding = "a replica's latest snapshot failed: \(reason)"
            let fix = "check the data directory's disk; the journal grows until one succeeds"
            let condition = Condition(.integrity, .warning, finding, fix: fix)
            raise(.snapshot(group), condition, forMinutes: 15)
        case .snapshotTaken(let group, _), .snapshotInstalled(let group, _):
            set(.snapshot(group), to: [])
        default: return
        }
    }

    /// It outlasts the repair, because the disk is still suspect.
    func noteDamage() {
        let finding = "a checksum of stored data failed in the last hour"
        let fix =
            "start any nodes that are down, then check this one's log and replace its disk; "
            + "see docs/operations/recovery.md#damaged-data"
        raise(.damage, Condition(.integrity, .critical, finding, fix: fix), forMinutes: 60)
    }
}
