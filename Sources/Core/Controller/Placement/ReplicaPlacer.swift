internal import MartletModel

/// Chooses nodes for new groups and for the replicas of a leaving member, within their rules.
///
/// It runs when records are applied, so its choices are part of the log's format: changing them, or
/// `GroupRule`, needs a new feature level. `PlacementPlanner` has no such restriction.
struct ReplicaPlacer {
    private let topology: Topology

    /// By node, counting only groups of this placer's kind.
    private var holds: [Int]
    private var leads: [Int]

    /// By node, the further replicas that it has memory for.
    private var room: [Int]

    init(_ kind: GroupKind, _ image: MetadataImage, _ topology: Topology, hints: PlacementHints) {
        self.topology = topology
        let loads = topology.nodes.map { image.load(of: kind, on: $0.id) }
        holds = loads.map(\.holds)
        leads = loads.map(\.leads)
        room = topology.nodes.map { node in
            let capacity = hints.capacities.first { $0.node == node.id }?.replicas ?? .max
            return capacity - image.replicaCount(on: node.id)
        }
    }

    /// Returns the replicas of a new group, the preferred leader first.
    mutating func place(_ group: GroupID, by rule: GroupRule) -> [NodeID] {
        func rank(_ node: Int) -> (Int, Int, Int, Int, Int) {
            (penalty(node), rule.mayLead[node] ? 0 : 1, leads[node], holds[node], node)
        }
        guard let leader = candidates(rule, besides: []).min(by: { rank($0) < rank($1) }) else {
            return []
        }
        leads[leader] += 1
        count(leader)
        return fill(group, [topology.nodes[leader].id], by: rule)
    }

    /// Extends `replicas` to the rule's count, as far as there are nodes.
    mutating func fill(_ group: GroupID, _ replicas: [NodeID], by rule: GroupRule) -> [NodeID] {
        var nodes = topology.indexes(of: replicas)
        while nodes.count < rule.replicas, let node = take(for: group, besides: nodes, by: rule) {
            nodes.append(node)
        }
        return topology.ids(of: nodes)
    }

    /// Returns the group's replicas with another member in the position of `node`, or without it if none fits.
    mutating func replicas(
        of group: ReplicatedGroup,
        without node: NodeID,
        by rule: GroupRule
    ) -> [NodeID] {
        let others = topology.indexes(of: group.replicas.filter { $0 != node })
        let copies = topology.indexes(of: group.moves.origin)
        let substitute = take(for: group.group, besides: others, by: rule, preferring: copies)
        return group.replicas.compactMap {
            $0 == node ? substitute.map { topology.nodes[$0].id } : $0
        }
    }

    private mutating func take(
        for group: GroupID,
        besides replicas: [Int],
        by rule: GroupRule,
        preferring copies: [Int] = []
    ) -> Int? {
        let needsLeader = !replicas.contains { rule.mayLead[$0] }
        func rank(_ node: Int) -> (Int, Int, Int, Int, Int, UInt64) {
            (
                penalty(node),
                max(0, topology.rackPeers(of: node, among: replicas) + 1 - rule.rackLimit),
                copies.contains(node) ? 0 : 1,
                needsLeader && !rule.mayLead[node] ? 1 : 0,
                holds[node],
                Self.scatter(group, node)
            )
        }
        let ranked = candidates(rule, besides: replicas).map { (node: $0, rank: rank($0)) }
        guard let best = ranked.min(by: { $0.rank < $1.rank })?.node else { return nil }
        count(best)
        return best
    }

    private func candidates(_ rule: GroupRule, besides replicas: [Int]) -> [Int] {
        topology.nodes.indices.filter {
            topology.nodes[$0].isStaying && rule.isAllowed[$0] && !replicas.contains($0)
        }
    }

    /// A live node that is full precedes one that is down: a rejection is better than an offline group.
    private func penalty(_ node: Int) -> Int {
        (topology.nodes[node].liveness == .up ? 0 : 4) + (room[node] > 0 ? 0 : 2)
            + (topology.nodes[node].isDrained ? 1 : 0)
    }

    private mutating func count(_ node: Int) {
        holds[node] += 1
        room[node] -= 1
    }

    /// Breaks ties differently for each group, so that many nodes share the rebuilding of a lost one.
    private static func scatter(_ group: GroupID, _ node: Int) -> UInt64 {
        let mixed = (group.number &* 1_021 &+ UInt64(node)) &* 0x9e37_79b9_7f4a_7c15
        return (mixed ^ (mixed >> 29)) &* 0xbf58_476d_1ce4_e5b9
    }
}
