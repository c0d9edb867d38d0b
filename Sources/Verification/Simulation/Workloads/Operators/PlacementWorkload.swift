internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Adds, removes and drains nodes, changes placement policies and fails racks, and leaves all moves to the
/// reconciler.
///
/// A removed node is switched off once no group votes with it, so a replica that was not handed over is lost.
final class PlacementWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let host: NodeHost
    private let racks: RackFailureInjector
    private var random: SeededGenerator
    private let settings: [TopicSetting]

    /// Members whose removal was ever proposed; such a proposal may commit much later.
    private var removals: [NodeID] = []

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
        racks = RackFailureInjector(host)
        random = SeededGenerator(seed: host.options.seed, subsystem: "placement operations")
        settings = [
            (BalancerSettings.deadNodeTimeoutSetting, random.pick([1_000, 4_000, 8_000])),
            (BalancerSettings.movesPerNodeSetting, random.pick([2, 8, 32])),
            (BalancerSettings.minBytesSetting, random.pick([1, 1 << 30])),
        ].map { TopicSetting(name: $0, value: "\($1)") }
    }

    private var cluster: Cluster { host.cluster }

    func start() {
        if options.placementPause > 0 { schedule(after: 1_000_000_000) { self.operate() } }
    }

    private func operate() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(options.placementPause)) { self.operate() }
        decommissionRemovedNodes()
        guard let image = cluster.leaderMetadata, image.isPlacementEnabled,
            image.topics.count > options.streams.hastyProducers, !image.coordinators.isEmpty
        else { return }
        let member = random.pick(image.members).id
        switch random.below(20) {
        case 0...6: addNode(to: image)
        case 7...8: remove(member, from: image)
        case 9...10: cluster.propose(.memberDrained(member, !image.isDrained(member)))
        case 11: configure(isPaused: random.happens(permille: 300))
        case 12: changeReplicationFactor()
        case 13...14: changeKeyspacePolicy()
        case 15...16: racks.interrupt(rackOf: member)
        case _: racks.destroy(rackOf: member, besides: removals)
        }
        if !isConfigured(image) { configure(isPaused: false) }
    }

    private func addNode(to image: MetadataImage) {
        let spare = cluster.nodes.first {
            image.member($0.id) == nil && !image.isRemoved($0.id) && !$0.isDecommissioned
        }
        guard let spare else { return }
        cluster.propose(.memberAdded(MemberRecord(id: spare.id, peerURLs: [spare.peerURL])))
    }

    /// Keeps three working nodes, and removes lost members before any other.
    private func remove(_ member: NodeID, from image: MetadataImage) {
        let lost = image.members.map(\.id).filter { cluster.node($0)?.isDecommissioned == true }
        let working = image.votingMembers.filter { !lost.contains($0) && !removals.contains($0) }
        guard !lost.isEmpty || working.count > 3 else { return }
        let leaving = lost.first { !image.isLeaving($0) } ?? lost.first ?? member
        removals.append(leaving)
        cluster.propose(.memberRemoval(leaving, .begin))
    }

    private func isConfigured(_ image: MetadataImage) -> Bool {
        image.clusterSettings.contains { !InternalSetting.names.contains($0.name) }
    }

    private func configure(isPaused: Bool) {
        let pause = TopicSetting(name: BalancerSettings.enableSetting, value: "\(!isPaused)")
        cluster.propose(.clusterConfigured(ClusterConfigChange(settings: settings + [pause])))
    }

    private func changeReplicationFactor() {
        let factor = random.pick(["2", "3", "5", PlacementPolicy.automaticReplicas])
        let setting = TopicSetting(name: PlacementPolicy.replicasSetting, value: factor)
        cluster.propose(
            .topicConfigured(topic: SimulatedTopic.name, settings: [setting], removed: [])
        )
    }

    private func changeKeyspacePolicy() {
        let policy = PlacementPolicy(
            replicas: random.pick([3, 3, 5]),
            regions: random.pick([[], ["east"]]),
            leaderRegion: random.pick([nil, "east", "west"])
        )
        cluster.propose(.keyspacePolicySet(ObservedKeyspace.secondName, policy))
    }

    private func decommissionRemovedNodes() {
        guard let leader = cluster.leader(of: .control), let image = leader.metadata else { return }
        let groups = [GroupID.control] + image.keyspaces.map(\.group)
        for node in cluster.nodes where image.isRemoved(node.id) && !node.isDecommissioned {
            let hasLeft = groups.allSatisfy { group in
                guard let members = cluster.leader(of: group)?.members(group) else { return false }
                return members.isSettled && !members.voters.contains(node.id)
            }
            if hasLeft { host.decommission(node) }
        }
    }

    func assistRecovery() {
        guard options.placementPause > 0, let image = cluster.leaderMetadata else { return }
        decommissionRemovedNodes()
        if !isConfigured(image) || BalancerSettings(image).isPaused {
            configure(isPaused: false)
        }
    }

    /// Requires the reconciler to come to rest, with every rule met that the live nodes can meet.
    func pendingConvergence() -> Violation? {
        guard options.placementPause > 0 else { return nil }
        guard let shard = cluster.leader(of: .control)?.process?.home.shard,
            let image = shard.metadata
        else { return Violation(.availability, "the control group has no leader") }
        let observations = shard.observations
        let lost = image.members.map(\.id).filter { cluster.node($0)?.isDecommissioned == true }
        guard observations.down == lost, observations.dead == lost else {
            return Violation(
                .convergence,
                "the lost nodes are \(lost), but the leader sees \(observations)"
            )
        }
        if let group = image.placedGroups.first(where: \.moves.areUnderWay) {
            return Violation(.convergence, "a move does not finish: \(group)")
        }
        let plan = PlacementPlanner.plan(image, observations)
        guard plan.isEmpty else { return Violation(.convergence, "the reconciler leaves \(plan)") }
        if image.members.count > ControlVoters.countDefault { mark(.grewBeyondFiveNodes) }
        return PlacementCheck(image, lost: lost).violation
    }
}
