internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Cuts the power of a whole rack, for a while or for good.
///
/// Without racks, it fails single nodes.
final class RackFailureInjector: SimulationComponent {
    let context: SimulationContext
    private let host: NodeHost

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    private var cluster: Cluster { host.cluster }

    /// The outage may outlast the dead node timeout, so that the nodes return during their replacement.
    func interrupt(rackOf member: NodeID) {
        let delay = faultRandom.between(UInt64(500_000_000)...10_000_000_000)
        for node in nodes(inRackOf: member) where node.isRunning {
            host.crash(node, losesPower: true)
            host.start(node, after: delay)
        }
        mark(.rackInterrupted)
    }

    /// Does nothing unless every current and planned configuration keeps a majority.
    ///
    /// `leaving` are the members whose removal may still commit.
    func destroy(rackOf member: NodeID, besides leaving: [NodeID]) {
        let victims = nodes(inRackOf: member).filter { !$0.isDecommissioned }
        let lost = (victims + cluster.nodes.filter(\.isDecommissioned)).map(\.id)
        let survivors = cluster.nodes.filter { cluster.isMember($0) && !$0.isDecommissioned }
        // The configurations of a stopped node are unknown, and may be the newest.
        guard !victims.isEmpty, survivors.allSatisfy(\.isRunning),
            let image = cluster.leaderMetadata,
            leaving.allSatisfy(image.isRemoved),
            survivors.flatMap(voterSets).allSatisfy({ voters in
                voters.isEmpty || 2 * voters.count(where: lost.contains) < voters.count
            })
        else { return }
        log("the rack of node \(member) is lost for good")
        for node in victims { host.decommission(node) }
        mark(.rackLost)
    }

    private func nodes(inRackOf member: NodeID) -> [SimulatedNode] {
        guard let node = cluster.node(member) else { return [] }
        let rack = options.rack(ofNode: node.index)
        return rack.isEmpty
            ? [node] : cluster.nodes.filter { options.rack(ofNode: $0.index) == rack }
    }

    private func voterSets(knownTo node: SimulatedNode) -> [[NodeID]] {
        guard let process = node.process, let image = node.metadata else { return [] }
        // A node that is still replaying its log has not opened all its replicas.
        guard !process.home.shard.controlPlane.cluster.isReplaying else {
            return cluster.nodes.map { [$0.id] }
        }
        let members = process.shards.flatMap { host in
            host.shard.groupIDs.compactMap(host.shard.members)
        }
        return [image.controlVoters]
            + image.placedGroups.flatMap { [$0.replicas, $0.moves.origin] }
            + members.flatMap { [$0.voters, $0.outgoingVoters] }
    }
}
