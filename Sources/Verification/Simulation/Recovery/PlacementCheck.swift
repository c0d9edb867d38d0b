internal import MartletCheckers
internal import MartletController
internal import MartletModel

/// Judges the final placement of partitions and coordinators without the planner's help.
struct PlacementCheck {
    private let image: MetadataImage

    /// The members that can take replicas.
    private let usable: [NodeID]
    private let lost: [NodeID]

    init(_ image: MetadataImage, lost: [NodeID]) {
        self.image = image
        self.lost = lost
        usable = image.stayingVoters.filter { !lost.contains($0) && !image.isDrained($0) }
    }

    var violation: Violation? {
        let partitions = image.topics.flatMap(\.partitions)
        let problem =
            (partitions + image.coordinators).lazy.compactMap(problem(in:)).first
            ?? imbalance(of: partitions) ?? imbalance(of: image.coordinators)
        return problem.map { Violation(.convergence, $0) }
    }

    private func problem(in group: ReplicatedGroup) -> String? {
        let wanted = max(3, image.partition(of: group.group)?.topic.replicationFactor ?? 3)
        let live = group.replicas.filter { !lost.contains($0) }
        let spares = usable.filter { !live.contains($0) }
        guard live.count >= wanted || spares.isEmpty, group.replicas.count <= wanted else {
            return "\(group) should have \(wanted) live replicas; spares: \(spares)"
        }
        let racks = live.map(rack(of:))
        let isCrowded = racks.contains { rack in
            !rack.isEmpty && 2 * racks.count { $0 == rack } > live.count
        }
        guard isCrowded, spares.contains(where: { !racks.contains(rack(of: $0)) }) else {
            return nil
        }
        return "one rack holds the majority of \(group); spares: \(spares)"
    }

    /// Nodes of one rack, or all nodes without one, can always exchange replicas.
    private func imbalance(of groups: [ReplicatedGroup]) -> String? {
        let counts = usable.map { node in groups.count { $0.replicas.contains(node) } }
        let hasLostReplicas = groups.contains { $0.replicas.contains(where: lost.contains) }
        for (node, count) in zip(usable, counts) where !hasLostReplicas {
            let peers = zip(usable, counts).filter { rack(of: $0.0) == rack(of: node) }
            if peers.contains(where: { $0.1 > count + 1 }) {
                return "the nodes \(usable) hold \(counts) replicas"
            }
        }
        return nil
    }

    private func rack(of node: NodeID) -> String { image.node(node)?.rack ?? "" }
}
