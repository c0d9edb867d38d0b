internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Produces steadily to some of a topic's partitions, also after the faults have ended.
///
/// A heavy skew must be spread, judged by the actual Raft leaders and voters, and the placement must then
/// stay as it is. Any other load must move nothing.
final class HotSpotWorkload: SimulationComponent, SimulatedFeature {
    enum Scenario: CaseIterable {
        /// The partitions that one node leads are hot.
        case leaders
        /// The partitions that one node follows are hot, so that only moving replicas helps it.
        case followers
        case even
        /// Like `leaders`, but below the default threshold.
        case light

        init(seed: UInt64) { self = Self.allCases[Int(seed % UInt64(Self.allCases.count))] }

        var needsMoves: Bool { self == .leaders || self == .followers }
    }

    private static let topic = "skewed"
    private static let intervalMilliseconds = 400
    private static let producePause: UInt64 = 100_000_000

    /// Longer than a cooldown, which would hide an oscillation, and than the wait for size reports.
    private static let restNanoseconds: UInt64 = 12_000_000_000

    let context: SimulationContext
    private let cluster: Cluster
    private let producer: KafkaClient
    private let scenario: Scenario
    private var hotIndexes: [Int] = []
    private var batchCount: UInt64 = 0

    /// The partitions when the load began, and as they are now.
    private var initial: [ReplicatedGroup] = []
    private var current: [ReplicatedGroup] = []
    private var changedAt: UInt64 = 0

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        cluster = network.cluster
        producer = KafkaClient(network, name: "skewed producer")
        scenario = Scenario(seed: context.options.seed)
    }

    func start() {
        guard isFaulty || context.phase == .healing else { return }
        schedule(after: Self.producePause) { [self] in
            try observe()
            produce()
            start()
        }
    }

    func faultsEnded() { changedAt = now }

    var unfinishedWork: String? {
        guard !initial.isEmpty else { return "the topic is not placed" }
        guard now > changedAt + Self.restNanoseconds else { return "partitions keep moving" }
        // In units of one partition's writes. The overloaded node begins with at least 8.
        let loads = cluster.nodes.map { node in
            hotIndexes.reduce(0) { sum, index in
                let group = current[index].group
                guard let leader = cluster.leader(of: group), leader !== node else {
                    return sum + 3
                }
                return sum + (leader.members(group)?.voters.contains(node.id) == true ? 1 : 0)
            }
        }
        return scenario.needsMoves && loads.contains { $0 > 6 }
            ? "the nodes' loads are \(loads)" : nil
    }

    private func observe() throws(Violation) {
        guard let leader = cluster.leader(of: .control), leader.isAwake(at: now),
            let image = leader.metadata, image.haveAllStarted, image.isPlacementEnabled
        else { return }
        guard !initial.isEmpty else { return prepare(image, on: leader) }
        guard let partitions = image.topic(named: Self.topic)?.partitions, partitions != current
        else { return }
        (current, changedAt) = (partitions, now)
        log("the hot partitions are on \(hotIndexes.map { partitions[$0].replicas })")
        guard scenario.needsMoves else {
            throw Violation(.convergence, "a load that is \(scenario) has moved partitions")
        }
    }

    func checkResults() throws(Violation) {
        func counts(_ groups: [ReplicatedGroup]) -> [[NodeID]] {
            [groups.flatMap(\.replicas).sorted(), groups.map { $0.replicas[0] }.sorted()]
        }
        guard counts(initial) != counts(current) else { return }
        throw Violation(.convergence, "moves for load have changed the nodes' counts: \(current)")
    }

    /// Configures the cluster, creates the topic, and chooses the hot partitions once it is balanced.
    private func prepare(_ image: MetadataImage, on leader: SimulatedNode) {
        func propose(_ record: ClusterRecord) { leader.process?.home.call { $0.propose(record) } }
        guard BalancerSettings(image).loadIntervalMilliseconds == Self.intervalMilliseconds else {
            let settings = [
                (BalancerSettings.loadIntervalSetting, Self.intervalMilliseconds),
                (
                    BalancerSettings.minLoadSetting,
                    scenario == .light ? BalancerSettings().minLoad : 1_000
                ),
            ].map { TopicSetting(name: $0, value: "\($1)") }
            return propose(.clusterConfigured(ClusterConfigChange(settings: settings)))
        }
        guard let partitions = image.topic(named: Self.topic)?.partitions else {
            let creation = TopicCreation(
                name: Self.topic,
                id: TopicID(high: 1, low: 1),
                partitionCount: options.nodes * (scenario == .followers ? 4 : 3),
                replicationFactor: 3
            )
            return propose(.topicCreated(creation))
        }
        guard !image.awaitsRegions(down: []), !partitions.contains(where: \.moves.areUnderWay),
            PlacementPlanner.plan(image, ClusterObservations()).isEmpty
        else { return }
        (initial, current, changedAt) = (partitions, partitions, now)
        hotIndexes = partitions.indices.filter { index in
            switch scenario {
            case .leaders, .light: partitions[index].replicas[0] == leader.id
            case .followers: partitions[index].replicas.dropFirst().contains(leader.id)
            case .even: true
            }
        }
    }

    private func produce() {
        // Replicas move only once groups are large enough for their sizes to be reported.
        let padding = ByteSlice([UInt8](repeating: 0, count: scenario == .followers ? 700 : 0))
        let calls = hotIndexes.map { index in
            batchCount += 1
            var builder = BatchBuilder()
            builder.add(key: nil, value: padding, timestamp: 1_000)
            let place = TopicPartition(topic: ByteSlice(Self.topic), partition: Int32(index))
            return StreamsCall(
                number: batchCount,
                request: .produce(place, builder.batch),
                mayRepeat: false
            )
        }
        producer.send(calls) { _, _ in }
    }
}

extension SimulationOptions {
    /// A steady load with production settings; faults disturb only the runs that must move partitions.
    public init(hotspotsSeed seed: UInt64) {
        let scenario = HotSpotWorkload.Scenario(seed: seed)
        self.init(
            shortCoreSeed: seed,
            nodes: scenario == .followers ? [9] : [3, 5],
            seconds: 2...10
        )
        features = [HotSpotWorkload.self]
        let allowed: [FaultClass] = [.kill, .powerLoss, .pause, .partitions, .transfers]
        faults.removeAll { !scenario.needsMoves || !allowed.contains($0) }
        // A sync may take a thousand times this long. One that lasts for intervals makes a load uneven.
        if !scenario.needsMoves { diskLatency = min(diskLatency, 200_000) }
        (network, shard, shardsMax) = (.calm, ShardSettings(), 2)
        (leavesSomeBroken, clockDrift, journalFileBytes) = (false, 0, 1 << 20)
    }
}
