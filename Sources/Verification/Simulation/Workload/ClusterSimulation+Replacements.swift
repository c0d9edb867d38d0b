internal import Controller
internal import Groups
internal import Model

// An operator who replaces nodes without waiting for earlier replacements, and switches each node off as
// soon as its removal is reported. A replica that was not handed over is then lost.
extension ClusterSimulation {
    func replacementStep(_ image: MetadataImage) -> ClusterRecord? {
        guard image.topic(named: SimulatedTopic.name) != nil else { return nil }
        if image.leavingMembers.count > 1 { mark(.removalsOverlapped) }
        if let leaving = image.leavingMembers.first, faultRandom.happens(permille: 30) {
            return .memberRemoval(leaving.id, .cancel)
        }
        let staying = image.stayingVoters
        let spare = nodes.first { image.member($0.id) == nil && !image.isRemoved($0.id) }
        if let spare, staying.count <= options.founders {
            return .memberAdded(Self.member(spare.id, isLearner: false))
        }
        // With too few spares the cluster shrinks.
        let founder = nodes.prefix(options.founders).first { staying.contains($0.id) }
        return founder.map { .memberRemoval($0.id, .begin) }
    }

    /// Switches off former members that vote in neither the control group nor a keyspace.
    func decommissionRemovedNodes() {
        guard options.replacesNodes, let leader = leader(of: .control),
            let shard = nodes[leader].running?.shard, let image = shard.metadata
        else { return }
        for (place, node) in nodes.enumerated()
        where image.isRemoved(node.id) && !node.isDecommissioned {
            let hasLeft = groupIDs.allSatisfy { group in
                guard let members = shard.members(group) else { return false }
                return members.isSettled && !members.voters.isEmpty
                    && !members.voters.contains(node.id)
            }
            guard hasLeft else { continue }
            crash(place, losesPower: true)
            node.isDecommissioned = true
            node.isLeftBroken = true
            mark(.nodeDecommissioned)
            if nodes.prefix(options.founders).allSatisfy(\.isDecommissioned) {
                mark(.allFoundersReplaced)
            }
        }
    }
}
