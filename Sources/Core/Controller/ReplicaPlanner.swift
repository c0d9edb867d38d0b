internal import MartletModel

/// What the proposer of a record knew about the members.
struct PlacementHints {
    var down: [NodeID] = []
    var capacities: [ReplicaCapacity] = []
}

/// Chooses nodes for replicas: leaders where the fewest groups are led, followers where the fewest are held.
///
/// It applies until `MetadataImage.isPlacementEnabled`, and so to every log of an earlier feature level.
/// Leaving members are never chosen, and members that are full or down only when no other is left. Ties go to the
/// lowest node ID, so every node computes the same plan.
struct ReplicaPlanner {
    private var loads: [Load]

    private struct Load {
        var node: NodeID
        var isDown: Bool
        var leads: Int
        var holds: Int

        /// The value of `holds` at which the node is full.
        var holdsMax: Int

        /// A live node that is full precedes one that is down: a rejection is better than an offline group.
        private var penalty: Int { (isDown ? 2 : 0) + (holds >= holdsMax ? 1 : 0) }

        var leaderRank: (Int, Int, Int, NodeID) { (penalty, leads, holds, node) }
        var followerRank: (Int, Int, NodeID) { (penalty, holds, node) }
    }

    init(_ image: MetadataImage, down: [NodeID] = [], capacities: [ReplicaCapacity] = []) {
        loads = image.stayingVoters.map { node in
            let load = image.loads[node]
            let capacity = capacities.first { $0.node == node }?.replicas ?? .max
            return Load(
                node: node,
                isDown: down.contains(node),
                leads: load.leads,
                holds: load.holds,
                holdsMax: capacity - (image.replicaCount(on: node) - load.holds)
            )
        }
    }

    /// Returns `replicas` members for a new group, the preferred leader first.
    mutating func place(on replicas: Int) -> [NodeID] {
        guard let leader = loads.min(by: { $0.leaderRank < $1.leaderRank }) else { return [] }
        let others =
            loads.filter { $0.node != leader.node }
            .sorted { $0.followerRank < $1.followerRank }
            .prefix(replicas - 1)
        let nodes = [leader.node] + others.map(\.node)
        count(nodes)
        return nodes
    }

    /// Returns the group's replicas with another member in the position of `node`.
    ///
    /// A live member that still has a copy is preferred. The list shrinks if every member is in it.
    mutating func replicas(of group: ReplicatedGroup, without node: NodeID) -> [NodeID] {
        let substitute = takeSubstitute(besides: group.replicas, preferring: group.moves.origin)
        return group.replicas.compactMap { $0 == node ? substitute : $0 }
    }

    /// Drops `node` and appends a substitute, the order that `ClusterRecord.memberRemoved` must replay to.
    mutating func replace(_ node: NodeID, in replicas: inout [NodeID]) {
        guard let place = replicas.firstIndex(of: node) else { return }
        replicas.remove(at: place)
        if let substitute = takeSubstitute(besides: replicas) { replicas.append(substitute) }
    }

    private mutating func takeSubstitute(
        besides replicas: [NodeID],
        preferring preferred: [NodeID] = []
    ) -> NodeID? {
        let free = loads.filter { !replicas.contains($0.node) }
        let best =
            free.first { !$0.isDown && preferred.contains($0.node) }
            ?? free.min { $0.followerRank < $1.followerRank }
        guard let best else { return nil }
        count([best.node], leads: false)
        return best.node
    }

    private mutating func count(_ nodes: [NodeID], leads: Bool = true) {
        for place in loads.indices where nodes.contains(loads[place].node) {
            loads[place].holds += 1
            if leads, nodes.first == loads[place].node { loads[place].leads += 1 }
        }
    }
}
