public import MartletModel

/// What is left of a member's drain, and why some of its replicas cannot move.
public struct DrainStatus: Sendable {
    /// Why the planner leaves a replica on a drained member.
    public enum Obstacle: Sendable, CaseIterable {
        case noSpareNode
        case noSpareNodeInRegions
        case noSpareNodeInLeaderRegion
        case rack
        case spareNodesDown
        case noMajority
        case noRoom

        /// The reason in words, for operators.
        public var text: String {
            switch self {
            case .noSpareNode: "every other node that could take one is drained or has a replica"
            case .noSpareNodeInRegions: "the allowed regions have no spare node"
            case .noSpareNodeInLeaderRegion: "the leader region has no spare node"
            case .rack: "the spare nodes would give one rack too many replicas"
            case .spareNodesDown: "the spare nodes are down"
            case .noMajority: "the group has no live majority"
            case .noRoom: "the spare nodes are short of memory or disk space"
            }
        }
    }

    /// The member's replicas that are moving away, and those of them that wait for a node that is down.
    public private(set) var movingCount = 0
    public private(set) var stalledCount = 0

    /// Its replicas whose move has not begun.
    public private(set) var plannedCount = 0

    /// Its other replicas, in the order of `Obstacle.allCases`.
    public private(set) var staying: [(obstacle: Obstacle, groups: GroupTally)] = []

    /// The groups that it leads and that have a live voter that is not drained.
    public private(set) var leadershipCount = 0

    /// Runs the planner; `led` is the groups that the member leads.
    public init(
        of node: NodeID,
        in image: MetadataImage,
        _ observations: ClusterObservations,
        led: [GroupID]
    ) {
        let topology = Topology(image, down: observations.down, dead: observations.dead)
        let plan = PlacementPlanner.plan(image, observations)
        let plannedOff = Set(
            plan.moves.lazy.map(\.move).filter { !$0.to.contains(node) }.map(\.group)
        )
        let isPlanPending = image.awaitsRegions(down: observations.down)
        var tallies = Obstacle.allCases.map { (obstacle: $0, groups: GroupTally()) }
        var rules = RuleCache(topology)
        for kind in GroupKind.allCases {
            rules.forEachGroup(kind, in: image) { group, rule, unplaced in
                guard group.holders.contains(node) else { return }
                if group.moves.areUnderWay {
                    // A replica that stays in this move is planned again when the move has ended.
                    movingCount += 1
                    if !image.nodesStalling(group, down: observations.down).isEmpty {
                        stalledCount += 1
                    }
                } else if plannedOff.contains(group.group) || isPlanPending {
                    plannedCount += 1
                } else if unplaced.map(image.needsPlacement) ?? true {
                    let obstacle = Self.obstacle(group, rule, from: node, image, topology)
                    for index in tallies.indices where tallies[index].obstacle == obstacle {
                        tallies[index].groups.add(group.group)
                    }
                }
            }
        }
        if image.controlVoters.contains(node), plan.controlVoters?.contains(node) == false {
            plannedCount += 1
        }
        staying = tallies.filter { $0.groups.count > 0 }
        leadershipCount = led.count { id in
            (image.replicatedGroup(id)?.establishedReplicas ?? image.controlVoters).contains {
                !image.isDrained($0) && !observations.down.contains($0) && image.member($0) != nil
            }
        }
    }

    private static func obstacle(
        _ group: ReplicatedGroup,
        _ rule: GroupRule,
        from node: NodeID,
        _ image: MetadataImage,
        _ topology: Topology
    ) -> Obstacle {
        let replicas = topology.indexes(of: group.replicas)
        guard
            replicas.count(where: { topology.nodes[$0].liveness == .up }) > group.replicas.count / 2
        else { return .noMajority }
        let others = topology.nodes.indices.filter {
            topology.nodes[$0].isStaying && !topology.nodes[$0].isDrained && !replicas.contains($0)
        }
        let spare = others.filter { rule.isAllowed[$0] }
        guard !spare.isEmpty else {
            let isPinned = !others.isEmpty && !image.policy(of: group.group).regions.isEmpty
            return isPinned ? .noSpareNodeInRegions : .noSpareNode
        }
        guard let source = topology.index(of: node) else { return .noSpareNode }
        func excess(_ node: Int) -> Int {
            max(
                0,
                topology.rackPeers(of: node, among: replicas, excluding: source) + 1
                    - rule.rackLimit
            )
        }
        let isLastLeader = replicas.filter { rule.mayLead[$0] } == [source]
        let leading = spare.filter { !isLastLeader || rule.mayLead[$0] }
        guard !leading.isEmpty else { return .noSpareNodeInLeaderRegion }
        let fitting = leading.filter { excess($0) <= excess(source) }
        guard !fitting.isEmpty else { return .rack }
        return fitting.contains { topology.nodes[$0].liveness == .up } ? .noRoom : .spareNodesDown
    }
}
