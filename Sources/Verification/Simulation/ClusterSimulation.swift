internal import MartletCheckers
internal import MartletSystemEnvironment

/// Runs a whole cluster on one thread, from one seed.
///
/// Each node runs the real `NodeRuntime` with the real fronts, on simulated disks, clocks and
/// networks, and clients talk to it in bytes.
///
/// Everything that happens is
/// an event in one queue, ordered by virtual time, and every random choice comes from the seed, so a
/// seed replays exactly.
///
/// First `FaultInjector` injects faults while the workloads run and the monitors check safety after
/// every turn. Then `RecoveryPhase` ends the faults and checks liveness. Finally the clients'
/// histories are checked.
public final class ClusterSimulation {
    private let context: SimulationContext
    private let host: NodeHost
    private let clientNetwork: ClientNetwork
    private let faults: FaultInjector
    private let workloads: [any Workload]
    private let recovery: RecoveryPhase
    private let tiering: TieringCheck

    /// Runs a seed to its verdict.
    ///
    /// `narrate` receives a line for each notable event.
    public static func run(
        _ options: SimulationOptions,
        narrate: ((String) -> Void)? = nil
    ) -> SimulationReport {
        ClusterSimulation(SimulationContext(options, narrate: narrate)).run()
    }

    private init(_ context: SimulationContext) {
        self.context = context
        let cluster = Cluster(context)
        CiphertextMonitor.attach(to: cluster)
        let catalog = GroupCatalog(context)
        let monitors = Monitors(cluster, catalog: catalog)
        let network = PeerNetwork(cluster)
        let budget = FaultBudget(cluster: cluster, network: network, catalog: catalog)
        host = NodeHost(cluster: cluster, network: network, monitors: monitors, budget: budget)
        let convergence = ConvergenceCheck(cluster, monitors: monitors)

        clientNetwork = ClientNetwork(cluster, peers: network)
        let clients = KeyValueWorkload(clientNetwork, monitors: monitors)
        let transfers = LeadershipWorkload(host)
        let alarms = AlarmWorkload(clientNetwork, monitors: monitors)
        let upgrades = UpgradeWorkload(host)
        let registrations = RegistrationWorkload(cluster)
        let disruptor = MembershipDisruptor(host, transfers: transfers)
        tiering = TieringCheck(cluster, monitor: monitors.streams)
        host.features = context.options.features.map { [host, clientNetwork] in
            $0.init(host, network: clientNetwork)
        }
        let standard: [any Workload] = [
            clientNetwork, ProvisioningWorkload(clientNetwork, monitors: monitors), clients,
            WatchWorkload(clientNetwork, monitors: monitors), AccessWorkload(clientNetwork),
            StreamWorkload(clientNetwork, monitor: monitors.streams),
            TransientKeyspaceWorkload(cluster, catalog: catalog, convergence: convergence),
            MembershipWorkload(host, disruptor: disruptor, network: clientNetwork), transfers,
            alarms, upgrades,
            registrations, PlacementWorkload(host), TenancyWorkload(cluster), tiering,
            QueueWorkload(clientNetwork, monitor: monitors.streams),
            LockServiceWorkload(clientNetwork, monitors: monitors),
            TenantsWorkload(clientNetwork), RevertWorkload(clientNetwork, monitors: monitors),
            DamageSweep(host), SleepingLeaseWorkload(host),
            TimestampWorkload(clientNetwork, monitor: monitors.streams),
            SalvageWorkload(clientNetwork, monitor: monitors.streams, tiering: tiering),
        ]
        let storageChecks: [any Workload] = [
            ErasureCheck(cluster, monitor: monitors.keyspaces),
            ValueFileCheck(cluster, monitor: monitors.keyspaces),
        ]
        workloads = standard + host.features + storageChecks
        faults = FaultInjector(
            host: host,
            transfers: transfers,
            alarms: alarms,
            upgrades: upgrades,
            clients: clients
        )
        recovery = RecoveryPhase(
            host: host,
            faults: faults,
            convergence: convergence,
            workloads: workloads + [faults.replacements],
            registrations: registrations
        )
        // Each observer may rely on what those before it have noted.
        host.observe(
            with: [
                faults.replacements, monitors.storage, faults.disks, monitors.streams,
                monitors.keyspaces, monitors.raft, disruptor, ReadinessMonitor(catalog: catalog),
            ] + workloads
        )
    }

    private func run() -> SimulationReport {
        for node in host.cluster.nodes { host.start(node, after: UInt64(node.index) * 1_000) }
        for workload in workloads { workload.start() }
        faults.start()
        if context.options.endsInForcedRecovery {
            ForcedRecoveryPhase(host, faults: faults, network: clientNetwork).start()
        } else if context.options.scale == nil {
            recovery.start()
        }
        DataDirectory.$fileSystem.withValue(SimulatedFiles(host.cluster)) {
            context.run {
                host.wakeUpShards()
                tiering.store.acceptRequests()
            }
        }
        if context.violation == nil, !context.options.endsInForcedRecovery {
            context.verify {
                try host.monitors.keyspaces.checkHistories()
                for workload in workloads { try workload.checkResults() }
            }
        }
        host.monitors.raft.markRareEvents()
        host.network.markLinkFaults()
        host.shutDown()
        clientNetwork.shutDown()
        context.unwindTasks()
        context.discardEvents()
        return SimulationReport(
            seed: context.options.seed,
            traceHash: context.trace.hash,
            events: context.trace.events,
            simulatedNanoseconds: context.now,
            operations: host.monitors.keyspaces.all.reduce(0) { $0 + $1.history.operations.count },
            configurations: host.monitors.raft.configurationCount,
            marks: context.marks,
            violation: context.violation
        )
    }
}
