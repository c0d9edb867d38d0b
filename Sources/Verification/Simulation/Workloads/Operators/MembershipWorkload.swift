internal import MartletCheckers
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel

/// Adds, promotes and removes members without waiting for earlier changes to finish.
///
/// A removed node keeps running as a zombie, except in replacement runs. There it is switched off as
/// soon as its removal is reported, so a replica that was not handed over is lost.
final class MembershipWorkload: SimulationComponent, Workload {
    let context: SimulationContext
    private let host: NodeHost
    private let disruptor: MembershipDisruptor
    private let client: EtcdClient

    init(_ host: NodeHost, disruptor: MembershipDisruptor, network: ClientNetwork) {
        client = EtcdClient(network, name: "member administrator")
        context = host.context
        self.host = host
        self.disruptor = disruptor
    }

    private var cluster: Cluster { host.cluster }

    func start() {
        if options.memberPause > 0 { schedule(after: 1_000_000_000) { self.requestNextChange() } }
    }

    private func requestNextChange() {
        guard isFaulty else { return }
        schedule(after: faultRandom.heavyTailed(options.memberPause)) { self.requestNextChange() }
        decommissionRemovedNodes()
        let awake = cluster.awakeNodes
        guard !awake.isEmpty else { return }
        let leader = faultRandom.happens(permille: 700) ? cluster.leader(of: .control) : nil
        let node = leader ?? faultRandom.pick(awake)
        guard node.isAwake(at: now), let image = node.metadata else { return }
        if options.variesVoterLimit, faultRandom.happens(permille: 400) {
            return toggleVoterLimit(of: image, on: node)
        }
        // Group leaders merge two simultaneous changes into one joint configuration.
        for _ in 0..<(faultRandom.happens(permille: 300) ? 2 : 1) {
            guard let change = nextChange(of: image) else { break }
            request(change, on: node)
        }
    }

    private func toggleVoterLimit(of image: MetadataImage, on node: SimulatedNode) {
        let raised = TopicSetting(name: ControlVoters.setting, value: "\(ControlVoters.countMax)")
        let change =
            image.controlVoterLimit == ControlVoters.countMax
            ? ClusterConfigChange(removed: [raised.name]) : ClusterConfigChange(settings: [raised])
        cluster.propose(.clusterConfigured(change), on: node)
    }

    private func request(_ change: ClusterRecord, on node: SimulatedNode) {
        // The front rejects changes while the cluster is unhealthy. A direct proposal stands for a
        // request that passed this check just before a failure.
        if options.proposesMemberChanges, faultRandom.happens(permille: 500),
            host.budget.keepsStartedMember(after: change)
        {
            cluster.propose(change, on: node)
        } else {
            send(change, to: node)
        }
        if case .memberAdded(let member) = change, !member.isLearner {
            host.budget.noteVoterRequest(for: member.id)
        }
        guard case .memberRemoved(let member) = change else { return }
        host.budget.noteRemovalRequest(of: member)
        disruptor.promoteStaleNode(duringRemovalOf: member)
    }

    private func send(_ change: ClusterRecord, to node: SimulatedNode) {
        mark(.memberChangeSent)
        switch change {
        case .memberAdded(let member):
            client.send(
                .memberAdd,
                MemberAddRequest(peerURLs: member.peerURLs, isLearner: member.isLearner),
                to: node
            )
        case .memberPromoted(let id):
            client.send(.memberPromote, MemberPromoteRequest(id: id.number), to: node)
        case .memberUpdated(let id, let urls):
            client.send(.memberUpdate, MemberUpdateRequest(id: id.number, peerURLs: urls), to: node)
        case .memberRemoval(let id, .cancel):
            client.send(.cancelRemoval, CancelRemovalRequest(id: id.number), to: node)
        case .memberRemoved(let id), .memberRemoval(let id, _):
            client.send(.memberRemove, MemberRemoveRequest(id: id.number), to: node)
        default: preconditionFailure("\(change) is not a membership change")
        }
    }

    /// Picks a change that is valid for the image, or nil if there is none of the drawn kind.
    private func nextChange(of image: MetadataImage) -> ClusterRecord? {
        guard image.isFounded else { return nil }
        if options.replacesNodes { return nextReplacementStep(image) }
        if let lost = memberWithReplacedDisk(in: image), faultRandom.happens(permille: 500) {
            return .memberRemoved(lost)
        }
        switch faultRandom.below(10) {
        case 0...3:
            let spares = spares(of: image).filter { !$0.hasReplacedDisk }
            guard !spares.isEmpty else { return nil }
            let isLearner = faultRandom.happens(permille: 400)
            return addition(of: faultRandom.pick(spares), isLearner: isLearner)
        case 4...5:
            return image.learningMembers.first { cluster.node($0)?.isDamaged == false }
                .map { .memberPromoted($0) }
        case 6...8:
            let leaving = faultRandom.pick(image.members).id
            return host.budget.mayRemove(leaving) ? .memberRemoved(leaving) : nil
        default:
            let member = faultRandom.pick(image.members).id
            // A joining node finds its member by its address.
            guard cluster.node(member)?.isAdmitted == true else { return nil }
            return .memberUpdated(member, peerURLs: ["http://moved-\(now)-\(member):1"])
        }
    }

    private func nextReplacementStep(_ image: MetadataImage) -> ClusterRecord? {
        guard image.topics.count > options.streams.hastyProducers, !image.coordinators.isEmpty
        else { return nil }
        if image.leavingMembers.count > 1 { mark(.removalsOverlapped) }
        if let leaving = image.leavingMembers.first, faultRandom.happens(permille: 30) {
            return .memberRemoval(leaving.id, .cancel)
        }
        let staying = image.stayingVoters
        if let spare = spares(of: image).first, staying.count <= options.founders {
            return addition(of: spare, isLearner: false)
        }
        // With too few spares the cluster shrinks.
        let founder = cluster.founders.first { staying.contains($0.id) }
        return founder.map { .memberRemoval($0.id, .begin) }
    }

    private func spares(of image: MetadataImage) -> [SimulatedNode] {
        cluster.nodes.filter { image.member($0.id) == nil && !image.isRemoved($0.id) }
    }

    private func addition(of node: SimulatedNode, isLearner: Bool) -> ClusterRecord {
        .memberAdded(MemberRecord(id: node.id, peerURLs: [node.peerURL], isLearner: isLearner))
    }

    private func memberWithReplacedDisk(in image: MetadataImage) -> NodeID? {
        cluster.nodes.first { $0.hasReplacedDisk && image.member($0.id) != nil }?.id
    }

    /// Switches off former members that vote in neither the control group nor a keyspace.
    private func decommissionRemovedNodes() {
        guard options.replacesNodes, let leader = cluster.leader(of: .control),
            let image = leader.metadata
        else { return }
        for node in cluster.nodes where image.isRemoved(node.id) && !node.isDecommissioned {
            let hasLeft = host.monitors.catalog.fixedGroups.allSatisfy { group in
                guard let members = leader.members(group) else { return false }
                return members.isSettled && !members.voters.isEmpty
                    && !members.voters.contains(node.id)
            }
            guard hasLeft else { continue }
            host.decommission(node)
            if cluster.founders.allSatisfy(\.isDecommissioned) { mark(.allFoundersReplaced) }
        }
    }

    /// Removes members whose disk was replaced, because the cluster rejects them for good.
    func assistRecovery() {
        decommissionRemovedNodes()
        guard options.changesMembers, let leader = cluster.leader(of: .control),
            let image = leader.metadata, image.isFounded,
            let lost = memberWithReplacedDisk(in: image)
        else { return }
        leader.process?.home.call { $0.propose(.memberRemoved(lost)) }
    }

    /// Requires every fixed group to have the cluster's members.
    func pendingConvergence() -> Violation? {
        guard options.changesMembers, let image = cluster.leaderMetadata, image.isFounded else {
            return nil
        }
        if let leaving = image.leavingMembers.first {
            return Violation(.convergence, "the removal of node \(leaving.id) does not finish")
        }
        for group in host.monitors.catalog.fixedGroups {
            guard let members = cluster.leader(of: group)?.members(group) else {
                return Violation(.availability, "group \(group) has no leader")
            }
            // A member that was lost before it could vote stays a learner.
            guard image.controlVoters.allSatisfy({ cluster.node($0)?.isDecommissioned != true })
            else { continue }
            let learners = image.members.map(\.id).filter { !image.controlVoters.contains($0) }
            guard members.isSettled, members.voters == image.controlVoters,
                members.learners == learners
            else {
                return Violation(
                    .convergence,
                    "group \(group) is \(members), expected voters \(image.controlVoters) and "
                        + "learners \(learners)"
                )
            }
        }
        return nil
    }
}
