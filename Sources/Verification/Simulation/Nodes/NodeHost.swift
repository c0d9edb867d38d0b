internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNode
internal import MartletSystemEnvironment

/// Starts and stops the processes of all nodes, as their machines and service managers would.
final class NodeHost: SimulationComponent {
    let context: SimulationContext
    let cluster: Cluster
    let network: PeerNetwork
    let monitors: Monitors
    let budget: FaultBudget
    var features: [any SimulatedFeature] = []
    private var nodeObservers: [any NodeObserver] = []
    private(set) var turnObservers: [any TurnObserver] = []

    init(cluster: Cluster, network: PeerNetwork, monitors: Monitors, budget: FaultBudget) {
        context = cluster.context
        self.cluster = cluster
        self.network = network
        self.monitors = monitors
        self.budget = budget
    }

    /// Registers each component for the observer protocols that it implements, in order.
    func observe(with components: [AnyObject]) {
        nodeObservers = components.compactMap { $0 as? any NodeObserver }
        turnObservers = components.compactMap { $0 as? any TurnObserver }
    }

    /// Schedules the shards whose mailboxes or worker pools have received something.
    func wakeUpShards() {
        while let (index, shard) = context.wakeUps.next() {
            cluster.nodes[index].process?.shards[shard.number].wakeUp()
        }
    }

    /// Breaks the reference cycles through observers and processes at the end of a run.
    func shutDown() {
        observe(with: [])
        features = []
        for node in cluster.nodes { node.startingTasks = nil }
        for process in cluster.nodes.compactMap({ $0.process.take() }) {
            process.terminate()
            for shard in process.shards { process.tasks.enter(shard.discardSessions) }
        }
    }

    /// Ends the process.
    ///
    /// A power loss also discards what was not synced.
    func crash(_ node: SimulatedNode, losesPower: Bool) {
        if let tasks = node.startingTasks.take() {
            tasks.freeze()
            node.stopDisks(losesPower: losesPower)
        }
        guard let process = node.process.take() else { return }
        log("node \(node.id) \(losesPower ? "loses power" : "is killed")")
        process.terminate()
        node.pausedUntil = 0
        for volume in node.volumes {
            volume.corruptedFiles = []
            if losesPower, options.encrypts, volume.disk.hasUnsyncedWrites { mark(.ciphertextTorn) }
        }
        node.stopDisks(losesPower: losesPower)
        network.closeConnections(to: node, silently: losesPower)
        process.tasks.enter { for observer in nodeObservers { observer.nodeStopped(node) } }
    }

    /// Crashes a running node and schedules its restart.
    ///
    /// Does nothing to a node that is down.
    func crashAndRestart(_ node: SimulatedNode, losesPower: Bool, as reason: CoverageProbe) {
        guard node.isRunning else { return }
        mark(reason)
        crash(node, losesPower: losesPower)
        let isQuick = options.has(.quickRestart) && faultRandom.happens(permille: 500)
        let delay = isQuick ? 1_000_000 : faultRandom.between(UInt64(100_000_000)...5_000_000_000)
        start(node, after: delay)
    }

    /// Switches the machine off for good.
    func decommission(_ node: SimulatedNode) {
        crash(node, losesPower: true)
        node.isDecommissioned = true
        node.isLeftBroken = true
        mark(.nodeDecommissioned)
    }

    func kill(_ node: SimulatedNode) { crashAndRestart(node, losesPower: false, as: .killed) }

    func crash(_ node: SimulatedNode, at armed: ArmedFaultPoint) {
        log("node \(node.id) reaches the fault point \(armed.point), after: \(armed.isAfter)")
        crashAndRestart(node, losesPower: armed.losesPower, as: armed.point.mark)
    }

    /// Crashes the node if this step of a turn is armed, and returns whether it did.
    func crashIfArmed(_ node: SimulatedNode, at point: FaultPoint) -> Bool {
        guard let armed = node.armedStep, armed.point == point, budget.mayLose(node) else {
            return false
        }
        crash(node, at: armed)
        return true
    }

    /// Stops a process that reported a fatal error, which only an injected fault may cause.
    func stopIfFatal(_ fact: ShardEvent, on node: SimulatedNode) throws(Violation) {
        if case .storageFailed(let reason) = fact {
            guard node.mayStop else {
                throw Violation(.orderlyStop, "node \(node.id) stopped on a good disk: \(reason)")
            }
            crashAndRestart(node, losesPower: false, as: .stoppedByStorage)
        } else if case .diskRefused(let reason) = fact {
            guard node.hasReplacedDisk else {
                throw Violation(.orderlyStop, "node \(node.id)'s own disk is rejected: \(reason)")
            }
            guard let directory = node.process?.stored.directory else { return }
            context.verify { try directory.refuse(reason) }
            monitors.starts.noteRefusal(of: node)
            reject(node)
            // A service manager tries again.
            start(node, after: 100_000_000)
        }
    }

    /// Stops a node that its peers or its own start have found to be on a replaced disk.
    func reject(_ node: SimulatedNode) {
        mark(.diskRefused)
        node.isLeftBroken = true
        crash(node, losesPower: false)
    }

    func start(_ node: SimulatedNode, after delay: UInt64) {
        schedule(after: delay) { self.start(node) }
    }

    private func start(_ node: SimulatedNode) {
        guard !node.isRunning, node.startingTasks == nil, !node.isLeftBroken || isFaulty,
            !node.isDecommissioned
        else { return }
        // The operator starts a spare once a node reports its addition.
        guard
            node.isAdmitted
                || cluster.awakeNodes.contains(where: { $0.metadata?.member(node.id) != nil })
        else {
            return start(node, after: 100_000_000)
        }
        node.starts += 1
        considerUpgrade(node)
        if node.starts > 1, node.keys?.considerRotation() == true { mark(.keyRotated) }
        NodeStart(node, host: self).begin()
    }

    /// Runs a process whose start has succeeded.
    func launch(_ process: NodeProcess, on node: SimulatedNode) throws(Violation) {
        log("node \(node.id) starts, boot \(process.stored.directory.boots)")
        mark(.restarted)
        node.process = process
        for observer in nodeObservers { try observer.nodeStarted(node, process) }
        process.start()
        guard node.crashesLeft > 0 else { return }
        node.crashesLeft -= 1
        schedule(after: faultRandom.between(UInt64(0)...50_000_000)) {
            self.continueCrashLoop(node, process)
        }
    }

    private func continueCrashLoop(_ node: SimulatedNode, _ process: NodeProcess) {
        guard isFaulty, !budget.awaitsRejection, node.process === process else { return }
        let losesPower = faultRandom.happens(permille: 300)
        crashAndRestart(node, losesPower: losesPower, as: .diedWhileStarting)
    }

    /// Restarts a node with the newest binary, because the cluster has raised its feature level before
    /// the node could register.
    func upgrade(_ node: SimulatedNode) {
        log("node \(node.id) is too old for the cluster and is upgraded")
        node.level = .newest
        crash(node, losesPower: false)
        start(node, after: 1_000_000)
    }

    /// Upgrades an old binary in half of its starts, once the cluster knows every founder's version.
    private func considerUpgrade(_ node: SimulatedNode) {
        guard node.level < .newest, knowsEveryVersion, faultRandom.happens(permille: 500) else {
            return
        }
        log("node \(node.id) is upgraded")
        mark(.upgraded)
        node.level = .newest
    }

    /// A node that never registered does not hold the feature level down, so operators check the
    /// node list before they upgrade.
    private var knowsEveryVersion: Bool {
        cluster.nodes.contains { node in
            guard let image = node.metadata else { return false }
            return cluster.founders.allSatisfy { image.hasStarted($0.id) || image.isRemoved($0.id) }
        }
    }

    /// The settings of the node's current start.
    func settings(for node: SimulatedNode) -> SimulationOptions {
        guard let changed = options.changed(atStart: node.starts, of: node.index) else {
            return options
        }
        mark(.settingsChanged)
        log("node \(node.id) starts with other settings")
        return changed
    }
}
