internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Creates many groups, and takes the cluster through the `ScaleStep`s while work costs time.
///
/// After each step, requested groups must serve soon and have their acknowledged writes, and the
/// cluster must become idle after few elections. This replaces `RecoveryPhase`.
final class ScaleWorkload: SimulationComponent, SimulatedFeature, TurnObserver {
    private typealias Next = () throws -> Void

    private static let pollInterval: UInt64 = 250_000_000
    private static let groupsCreatedTogether = 2_000
    private static let startSpread: UInt64 = 200_000_000

    let context: SimulationContext
    private let host: NodeHost
    private let network: ClientNetwork
    private let scale: ScaleOptions
    private let clients: ScaleClients
    private var monitor = ScaleMonitor()
    private var stepName = "setup"
    /// The first bound that was exceeded; the run goes on, so that it reports every step's figures.
    private var excess: Violation?

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.host = host
        self.network = network
        scale = context.options.scale ?? ScaleOptions()
        clients = ScaleClients(network, scale: scale)
    }

    private var cluster: Cluster { host.cluster }

    func start() {
        wait(for: .availability) { [self] in
            let image = cluster.leaderMetadata
            return image?.haveAllStarted == true && image?.level == .newest
                ? nil : "not all nodes have registered"
        } then: {
            self.createGroups(keyspaces: 0..<self.scale.keyspaces, topics: 0..<self.scale.topics)
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        try monitor.observe(effects, on: host)
    }

    func checkResults() throws(Violation) { if let excess { throw excess } }

    /// Work is free until the groups exist.
    private func createGroups(keyspaces: Range<Int>, topics: Range<Int>) {
        guard !keyspaces.isEmpty || !topics.isEmpty else {
            clients.writeOnce()
            return settle(since: 0) { [self] in
                context.costs = scale.costs
                run(scale.steps[...])
            }
        }
        let newKeyspaces = keyspaces.prefix(Self.groupsCreatedTogether)
        let newTopics = topics.prefix(max(1, Self.groupsCreatedTogether / scale.partitionsPerTopic))
        wait(for: .availability) { [self] in
            guard let leader = cluster.leader(of: .control), let image = leader.metadata else {
                return "the control group has no leader"
            }
            let records = missingRecords(keyspaces: newKeyspaces, topics: newTopics, in: image)
            leader.process?.home.call { for record in records { $0.propose(record) } }
            return records.first.map { "\($0) has no effect" }
        } then: {
            self.createGroups(
                keyspaces: keyspaces.dropFirst(newKeyspaces.count),
                topics: topics.dropFirst(newTopics.count)
            )
        }
    }

    private func missingRecords(
        keyspaces: Range<Int>,
        topics: Range<Int>,
        in image: MetadataImage
    ) -> [ClusterRecord] {
        var records = keyspaces.map(ScaleClients.keyspace)
            .filter { image.keyspace(named: $0) == nil }.map(ClusterRecord.keyspaceCreated)
        for number in topics where image.topic(named: ScaleClients.topic(number)) == nil {
            let creation = TopicCreation(
                name: ScaleClients.topic(number),
                id: TopicID(high: 1, low: UInt64(number)),
                partitionCount: scale.partitionsPerTopic,
                replicationFactor: 3
            )
            records.append(.topicCreated(creation))
        }
        return records
    }

    private func run(_ steps: ArraySlice<ScaleStep>) {
        guard let step = steps.first else { return context.phase = .finished }
        stepName = step.rawValue
        log("the step \(stepName) begins")
        monitor.figures = ScaleMonitor.Figures()
        clients.resetFigures()
        clients.startWrites()
        schedule(after: faultRandom.between(UInt64(0)...10_000_000)) { [self] in
            let (duration, affectedGroups) = begin(step)
            schedule(after: duration) { [self] in
                clients.writeOnce()
                settle(since: now) { [self] in
                    checkBounds(of: step, affectedGroups: affectedGroups)
                    run(steps.dropFirst())
                }
            }
        }
    }

    /// Returns how long the step lasts, and how many groups it gives a reason for an election.
    private func begin(_ step: ScaleStep) -> (duration: UInt64, affectedGroups: Int) {
        switch step {
        case .restart:
            let count = countLeaders { _, _ in true }
            for node in cluster.nodes { host.crash(node, losesPower: true) }
            return (startStoppedNodes(), count)
        case .zoneLoss:
            let leader = cluster.leader(of: .control) ?? cluster.nodes[0]
            let rack = options.rack(ofNode: faultRandom.pick([leader.index, leader.index + 1]))
            let lost = cluster.nodes.filter { options.rack(ofNode: $0.index) == rack }.prefix(
                (scale.nodes - 1) / 2
            )
            let count = countLeaders { _, node in lost.contains(node) }
            for node in lost { host.crash(node, losesPower: true) }
            return (0, count)
        case .zoneReturn:
            let count = countLeaders { replica, node in
                replica.placement.plannedLeader.map { $0 != node.id } ?? false
            }
            return (startStoppedNodes(), count)
        case .reconnect: return (disconnectAll(), countLeaders { _, _ in true })
        case .load: return (saturate(), 0)
        }
    }

    private func countLeaders(where matches: (Replica, SimulatedNode) -> Bool) -> Int {
        cluster.shards.reduce(0) { sum, host in
            sum + host.shard.engine.replicas.count(where: { $0.isLeader && matches($0, host.node) })
        }
    }

    private func startStoppedNodes() -> UInt64 {
        for node in cluster.nodes where !node.isRunning {
            host.start(node, after: faultRandom.between(1_000_000...Self.startSpread))
        }
        return Self.startSpread
    }

    /// The outage is long enough for every leader to notice it.
    private func disconnectAll() -> UInt64 {
        let duration = faultRandom.between(4 * options.electionTime...6 * options.electionTime)
        for source in cluster.nodes {
            for target in cluster.nodes where source != target {
                host.network.cut(from: source, to: target)
            }
        }
        host.network.endPartition(at: now + duration)
        network.resetAll()
        return duration
    }

    private func saturate() -> UInt64 {
        let duration = UInt64(scale.loadSeconds) * 1_000_000_000
        let before = cluster.shards.map { ($0.cpu, $0.cpu.busyNanoseconds) }
        clients.saturate(byteCount: scale.writeBytes, window: scale.window, until: now + duration)
        schedule(after: duration) { [self] in
            let percents = before.map { 100 * ($0.busyNanoseconds - $1) / duration }
            let text = "the shards were busy for \(percents) % of the time"
            report(text)
            require(percents.contains { $0 >= scale.busyPercentMin }, .stability, text)
        }
        return duration
    }

    /// Waits for the clients' writes, for their verification, and then until the cluster is idle.
    private func settle(since start: UInt64, then next: @escaping Next) {
        waitForClients { [self] in
            clients.verify()
            waitForClients { [self] in
                wait(for: .quiescence) { [self] in
                    let census = ReplicaCensus(cluster)
                    return census.isIdle(by: scale) ? nil : "\(census)"
                } then: { [self] in
                    report("\(figures), idle after \((now - start) / 1_000_000) ms")
                    try next()
                }
            }
        }
    }

    private func waitForClients(then next: @escaping Next) {
        let obstacle = { [clients] in clients.pending.first.map { "\($0) does not serve" } }
        wait(for: .availability, obstacle, then: next)
    }

    /// Polls until `obstacle` returns nil; one that lasts violates the invariant.
    private func wait(
        for invariant: Invariant,
        since start: UInt64? = nil,
        _ obstacle: @escaping () -> String?,
        then next: @escaping Next
    ) {
        let start = start ?? now
        schedule(after: Self.pollInterval) { [self] in
            guard let text = obstacle() else { return try next() }
            log("\(stepName) waits: \(text)")
            guard now - start < UInt64(scale.idleSecondsMax) * 1_000_000_000 else {
                throw Violation(invariant, "\(stepName): \(text); \(figures)")
            }
            wait(for: invariant, since: start, obstacle, then: next)
        }
    }

    private func checkBounds(of step: ScaleStep, affectedGroups: Int) {
        let isPrompt = clients.slowest.nanoseconds / 1_000_000 <= scale.serveMillisecondsMax
        require(isPrompt, .responsiveness, figures)
        let fixedGroups = step == .load ? 0 : host.monitors.catalog.fixedGroups.count
        let electionsMax = affectedGroups * scale.electionsPercentMax / 100 + fixedGroups
        let text = "at most \(electionsMax) elections are expected; \(figures)"
        require(monitor.figures.elections <= electionsMax, .stability, text)
        require(step != .load || monitor.figures.snapshotTransfers == 0, .stability, figures)
    }

    private func require(_ condition: Bool, _ invariant: Invariant, _ text: String) {
        if !condition, excess == nil { excess = Violation(invariant, "\(stepName): \(text)") }
    }

    private func report(_ text: String) {
        scale.report?("seed \(options.seed) \(stepName): \(text)")
    }

    private var figures: String {
        """
        \(monitor.figures.elections) elections in \(ReplicaCensus(cluster).groupCount) groups, \
        \(monitor.figures.failedElections) failed, \
        step-downs \(monitor.figures.stepDowns.map { "\($0) \($1)" }.sorted()), \
        \(monitor.figures.snapshotTransfers) snapshot transfers, slowest of \(clients.writeCount) writes \
        \(clients.slowest.nanoseconds / 1_000_000) ms (\(clients.slowest.group)), \
        longest turn \(monitor.figures.longestTurnNanoseconds / 1_000_000) ms
        """
    }
}
