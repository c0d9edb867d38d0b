internal import MartletController
internal import MartletEncryption
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeSettings
internal import MartletSystemEnvironment
internal import MartletTelemetry
internal import MartletTransport
internal import NIOCore
internal import NIOPosix

/// Carries out `--force-new-cluster` and `--recreate-lost-partitions` before the node recovers (ADR 28).
struct ForcedStart {
    /// The groups of each outcome that are logged by name; the report file lists all.
    private static let groupsLoggedMax = 100

    let configuration: NodeConfiguration
    let directory: DataDirectory
    let cipher: DataCipher?
    let tls: PeerTLS?
    let log: Log

    /// Returns the configuration to start with, which has a new cluster ID after a forced recovery.
    func run() async throws(CLIError) -> NodeConfiguration {
        let stage = directory.forcedStage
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
        let storage = try await recoverStorage()
        defer { for shard in storage.shards { shard.storage.stop() } }
        let recreates = configuration.recreatesLostPartitions
        let recovery = try plan(.cluster(recreatesLostPartitions: recreates), from: storage)
        var cluster = configuration.cluster
        if isResuming {
            log.tell(LogRecord(.warn, "resuming an interrupted --force-new-cluster"))
        } else {
            try await checkQuorumIsLost(recovery)
            // As for derived IDs, the top bit stays clear for etcd's clients.
            cluster = ClusterID(max(1, SystemRandomSource().next() >> 1))
            try record { () throws(DataDirectoryError) in
                try directory.leaveCluster(for: cluster, report: recovery.report.text)
            }
        }
        logLosses(in: recovery.report)
        try await write(recovery, to: storage)
        try record { () throws(DataDirectoryError) in try directory.finishLeavingCluster() }
        logSummary(of: recovery.report, cluster: cluster)
        var forced = configuration
        if !isResuming { forced.formerClusters.append(configuration.cluster) }
        forced.admission = JoinedMembership(cluster: cluster, node: configuration.id, peers: [])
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
        let storage = try await recoverStorage()
        defer { for shard in storage.shards { shard.storage.stop() } }
        let recovery = try plan(.lostPartitions, from: storage)
        guard !recovery.report.groups.isEmpty else { return log.tell(ignored) }
        logLosses(in: recovery.report)
        try await write(recovery, to: storage)
    }

    private func recoverStorage() async throws(CLIError) -> NodeStorage {
        try await NodeStorage.recover(for: configuration, in: directory, cipher: cipher, log: log)
    }

    private func plan(
        _ scope: ForcedRecovery.Scope,
        from storage: NodeStorage
    ) throws(CLIError) -> ForcedRecovery {
        do throws(ForcedRecoveryError) {
            return try ForcedRecovery(
                scope,
                on: configuration.id,
                seeded: storage.shards[ShardID.home.number].replicas,
                held: storage.shards.map(\.held),
                map: storage.map
            )
        } catch {
            throw CLIError(
                failure: "cannot recover a cluster from \(directory.path)",
                cause: "\(error)",
                fix:
                    "use another survivor or restore a snapshot; see docs/operations/lost-quorum.md"
            )
        }
    }

    /// The old members stop once they reach this node, so a mistaken setting would end a working cluster.
    private func checkQuorumIsLost(_ recovery: ForcedRecovery) async throws(CLIError) {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let peers = recovery.otherVoters.compactMap { $0.peerURLs.compactMap(PeerURL.init).first }
        let running = await withTaskGroup(of: String?.self, returning: [String].self) {
            [tls, cluster = configuration.cluster] group in
            for peer in peers {
                group.addTask {
                    let (host, port) = (peer.host, peer.port)
                    let reply = await MemberQuery.ask(host: host, port: port, tls: tls, on: loop)
                    let isMember =
                        (try? reply.get())?.cluster == cluster || reply == .failure(.unsupported)
                    return isMember ? Address(host: host, port: port).description : nil
                }
            }
            var running: [String] = []
            for await case let address? in group { running.append(address) }
            return running.sorted()
        }
        guard !running.isEmpty, running.count >= recovery.otherVotersForQuorum else { return }
        throw CLIError(
            failure: "--force-new-cluster is not needed: the cluster can form a quorum",
            cause: "other members are running at \(running.joined(separator: ", "))",
            fix: "start without --force-new-cluster; to abandon those members, stop them first"
        )
    }

    private func write(_ recovery: ForcedRecovery, to storage: NodeStorage) async throws(CLIError) {
        do {
            for (shard, rewrite) in zip(storage.shards, recovery.rewrites) {
                try await shard.storage.apply(rewrite)
            }
        } catch {
            throw CLIError(
                failure: "cannot write the recovered cluster to \(directory.path)",
                cause: "\(error)",
                fix: "check the disk and its free space, then start the node again to continue"
            )
        }
    }

    private func record(_ change: () throws(DataDirectoryError) -> Void) throws(CLIError) {
        do throws(DataDirectoryError) { try change() } catch { throw error.complaint }
    }

    private func logLosses(in report: RecoveryReport) {
        for outcome in RecoveryReport.Outcome.allCases where outcome != .recovered {
            for group in report.groups(outcome).prefix(Self.groupsLoggedMax) {
                let message = "\(outcome.rawValue): \(outcome.explanation)"
                log.tell(LogRecord(.warn, message, [.text("group", group.name)]))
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
