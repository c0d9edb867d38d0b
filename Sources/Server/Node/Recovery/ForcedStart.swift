internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

/// Carries out `--force-new-cluster` and `--recreate-lost-partitions` before the node recovers
/// (docs/design/membership.md).
struct ForcedStart {
    /// The groups of each outcome that are logged by name; the report file lists all.
    private static let groupsLoggedMax = 100

    let configuration: NodeConfiguration
    let directory: DataDirectory
    let cipher: DataCipher?
    let tls: PeerTLS?
    let machine: any NodeMachine
    let log: Log

    /// Returns the configuration to start with, which has a new cluster ID after a forced recovery.
    func run() async throws(CLIError) -> NodeConfiguration {
        let stage = directory.forcedStage
        guard stage != .merging else {
            throw CLIError(
                failure: "the recovery of \(directory.path) is not finished",
                cause: "it was interrupted while it took data from other survivors",
                fix: "repeat the recover command with the same --from directories",
                kind: .final
            )
        }
        if stage == .started || stage == nil && configuration.forcesNewCluster {
            return try await force(isResuming: stage == .started)
        }
        if configuration.forcesNewCluster {
            let message =
                "ignoring --force-new-cluster, which has been applied already: remove it. "
                + "To force another recovery, start once without it"
            log.tell(LogRecord(.warn, message))
        }
        if configuration.recreatesLostPartitions { try await recreateLostPartitions() }
        return configuration
    }

    private func force(isResuming: Bool) async throws(CLIError) -> NodeConfiguration {
        let survivors = try await openStorage()
        defer { survivors.close() }
        let recreates = configuration.recreatesLostPartitions
        let recovery = try survivors.plan(.cluster(recreatesLostPartitions: recreates))
        if isResuming {
            log.tell(LogRecord(.warn, "resuming an interrupted --force-new-cluster"))
        } else {
            try await recovery.checkStopped(
                configuration.cluster,
                besides: configuration.id,
                tls: tls,
                on: machine
            )
        }
        logLosses(in: recovery.report)
        let cluster = try await survivors.force(recovery)
        logSummary(of: recovery.report, cluster: cluster)
        var forced = configuration
        if !isResuming { forced.formerClusters.append(configuration.cluster) }
        forced.admission = JoinResponse(cluster: cluster, node: configuration.id, peers: [])
        forced.joiners = []
        return forced
    }

    private func recreateLostPartitions() async throws(CLIError) {
        let ignored = LogRecord(
            .warn,
            "ignoring --recreate-lost-partitions, which applies to partitions lost in "
                + "--force-new-cluster, before members are added: remove it"
        )
        guard !configuration.formerClusters.isEmpty else { return log.tell(ignored) }
        let survivors = try await openStorage()
        defer { survivors.close() }
        let recovery = try survivors.plan(.lostPartitions)
        guard !recovery.report.groups.isEmpty else { return log.tell(ignored) }
        logLosses(in: recovery.report)
        try await survivors.write(recovery)
    }

    private func openStorage() async throws(CLIError) -> SurvivorSet {
        let own = try await SurvivorDirectory(
            directory,
            of: configuration,
            cipher: cipher,
            on: machine,
            log: log
        )
        return SurvivorSet(own: own, cluster: configuration.cluster)
    }

    private func logLosses(in report: RecoveryReport) {
        for outcome in RecoveryReport.Outcome.allCases where outcome != .recovered {
            for group in report.groups(outcome).prefix(Self.groupsLoggedMax) {
                let message = "\(outcome.rawValue): \(outcome.explanation)"
                log.tell(LogRecord(.warn, message, [.text("group_name", group.name)]))
            }
        }
    }

    private func logSummary(of report: RecoveryReport, cluster: ClusterID) {
        let counts = RecoveryReport.Outcome.allCases.map {
            LogRecord.Field.number($0.rawValue, UInt64(report.groups($0).count))
        }
        log.tell(
            LogRecord(
                .warn,
                "forced a new cluster: writes that had not reached this node are missing",
                [.text("cluster", cluster.hex)] + counts
                    + [.text("report", directory.forcedReportPath)]
            )
        )
        let fix = "check the topics and their retention, then run: martlet cluster deletion resume"
        log.tell(LogRecord(.warn, "automatic deletion is paused", [.text("fix", fix)]))
        guard configuration.objectStore.isShared else { return }
        log.tell(
            LogRecord(
                .warn,
                "the object store may have tiered records that this node missed",
                [.text("fix", "list them with 'martlet object-store status'")]
            )
        )
    }
}
