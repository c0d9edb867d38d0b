public import MartletModel

/// A way in which a group's assignment breaks its rules, although the members would allow better.
public enum PlacementViolation: Sendable, Equatable {
    /// The failure of one rack would cost the group its majority.
    case rackMajority

    /// A replica is outside the pinned regions, or on a node that cannot serve it.
    case disallowedNode

    /// No replica is in the leader region.
    case leaderRegion
}

/// One group's assignment, compared with its rules.
public struct PlacementStatus: Sendable {
    /// A keyspace that every member holds is given with the control voters as its replicas.
    public let group: ReplicatedGroup
    public let isPlaced: Bool
    public let desiredReplicas: Int
    public let violations: [PlacementViolation]
}

extension MetadataImage {
    /// The status of every coordinator, named keyspace and partition, in that order.
    ///
    /// Before placement is enabled, each group is taken to want the replicas that it has or was created with.
    public func auditPlacement(dead: [NodeID] = []) -> [PlacementStatus] {
        let topology = Topology(self, dead: dead)
        var rules = RuleCache(topology)
        var statuses: [PlacementStatus] = []
        for kind in GroupKind.allCases {
            rules.forEachGroup(kind, in: self) { group, rule, unplaced in
                let desired =
                    if unplaced != nil {
                        group.replicas.count
                    } else if isPlacementEnabled {
                        rule.replicas
                    } else {
                        max(group.replicas.count, group.founders.count)
                    }
                let isBound = unplaced.map(needsPlacement) ?? true
                statuses.append(
                    PlacementStatus(
                        group: group,
                        isPlaced: unplaced == nil,
                        desiredReplicas: desired,
                        violations: isBound
                            ? Self.violations(group, rule, topology, isEverywhere: unplaced != nil)
                            : []
                    )
                )
            }
        }
        return statuses
    }

    private static func violations(
        _ group: ReplicatedGroup,
        _ rule: GroupRule,
        _ topology: Topology,
        isEverywhere: Bool
    ) -> [PlacementViolation] {
        let nodes = topology.indexes(of: group.replicas)
        let holders =
            isEverywhere ? Array(topology.nodes.indices) : topology.indexes(of: group.holders)
        var violations: [PlacementViolation] = []
        if group.assignedCount == nil, nodes.count <= rule.replicas,
            nodes.contains(where: { topology.rackPeers(of: $0, among: nodes) >= rule.rackLimit })
        {
            violations.append(.rackMajority)
        }
        if holders.contains(where: { !rule.isAllowed[$0] }) { violations.append(.disallowedNode) }
        if !nodes.isEmpty, !nodes.contains(where: { rule.mayLead[$0] }) {
            violations.append(.leaderRegion)
        }
        return violations
    }
}
