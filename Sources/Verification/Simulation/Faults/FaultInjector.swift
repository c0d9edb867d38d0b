internal import MartletCheckers
internal import MartletGroups
internal import MartletModel

/// Injects one fault at a time, of the classes that the seed enables, until the faulty phase ends.
final class FaultInjector: SimulationComponent {
    let context: SimulationContext
    let processes: ProcessFaultInjector
    let disks: DiskFaultInjector
    let replacements: DiskReplacementInjector
    let network: NetworkFaultInjector
    private let host: NodeHost
    private let transfers: LeadershipWorkload
    private let alarms: AlarmWorkload
    private let upgrades: UpgradeWorkload

    /// The classes that are drawn at random.
    ///
    /// Those that appear twice are drawn twice as often.
    private static let drawn: [FaultClass] = [
        .kill, .powerLoss, .powerLossWithinWrite, .everybodyDies, .pause, .crashLoops, .faultPoints,
        .faultPoints, .partitions, .flapping, .clogging, .halfOpenConnections, .diskFull,
        .spaceErrors, .readOnlyDisk, .slowDisk, .diskStalls, .syncError, .readError, .bitRot,
        .bitRot, .clockDrift, .clockLeaps, .clockStops, .quota, .alarms, .versions, .shardStalls,
    ]

    init(
        host: NodeHost,
        transfers: LeadershipWorkload,
        alarms: AlarmWorkload,
        upgrades: UpgradeWorkload,
        clients: KeyValueWorkload
    ) {
        context = host.context
        self.host = host
        self.transfers = transfers
        self.alarms = alarms
        self.upgrades = upgrades
        processes = ProcessFaultInjector(host)
        disks = DiskFaultInjector(host)
        replacements = DiskReplacementInjector(host, disks: disks)
        network = NetworkFaultInjector(
            host,
            processes: processes,
            disks: disks,
            transfers: transfers,
            clients: clients
        )
    }

    func start() {
        schedule(after: options.shard.tickNanoseconds * 10) { self.injectNext() }
    }

    private func injectNext() {
        guard isFaulty else { return }
        schedule(after: faultRandom.heavyTailed(options.faultPause)) { self.injectNext() }
        guard !host.budget.awaitsRejection else { return }
        let exchanges = FaultClass.exchanges.filter { options.has($0) }
        if !exchanges.isEmpty, faultRandom.happens(permille: 150) {
            return replacements.inject(faultRandom.pick(exchanges), into: pickVictim())
        }
        if options.shard.diskReserveBytes > 0, faultRandom.happens(permille: 200) {
            return inject(.diskFull, into: pickVictim())
        }
        // Isolating a leader takes several faults at once, which would rarely coincide at random.
        if options.has(.sieges), faultRandom.happens(permille: 250) {
            return network.isolateLeader(of: pickGroup())
        }
        if options.has(.transfers), faultRandom.happens(permille: 250) {
            return transfers.requestRandomTransfer()
        }
        // While a leader is isolated, the others need a chance to elect a new one.
        guard host.network.isolatedNodes.isEmpty || faultRandom.happens(permille: 200) else {
            return
        }
        let candidates = Self.drawn.filter { options.has($0) }
        guard !candidates.isEmpty else { return }
        let node = pickVictim()
        guard host.budget.mayLose(node) else { return }
        inject(faultRandom.pick(candidates), into: node)
    }

    private func inject(_ fault: FaultClass, into node: SimulatedNode) {
        switch fault {
        case .quota: alarms.disarm()
        case .alarms: alarms.raise()
        case .versions: upgrades.advance(node)
        default:
            let isInjected =
                network.inject(fault, into: node) || processes.inject(fault, into: node)
                || disks.inject(fault, into: node)
            precondition(isInjected, "every drawn fault class has an injector")
        }
    }

    /// Picks any node, with a preference for leaders.
    private func pickVictim() -> SimulatedNode {
        if faultRandom.happens(permille: 300), let leader = host.cluster.leader(of: pickGroup()) {
            return leader
        }
        return faultRandom.pick(host.cluster.nodes)
    }

    /// Picks a group that clients use.
    private func pickGroup() -> GroupID {
        let catalog = host.monitors.catalog
        let streams = catalog.activeStreamGroups
        let isStream = !streams.isEmpty && faultRandom.happens(permille: 500)
        return faultRandom.pick(isStream ? streams : catalog.busyGroups)
    }

    /// Ends all faults that are in effect or arranged.
    func heal() {
        host.network.heal()
        for node in host.cluster.nodes {
            node.disarm()
            node.pausedUntil = 0
            for volume in node.volumes {
                volume.disk.faults = DiskFaults()
                volume.slowdown = 1
            }
        }
    }
}
