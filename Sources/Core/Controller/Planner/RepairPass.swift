/// Brings each group to its replica count and rules.
///
/// A replica is only ever exchanged for one on a live node, or dropped in excess of the count, so no step
/// lowers a group's fault tolerance.
struct RepairPass {
    private let assignment: Assignment
    private let topology: Topology

    init(_ assignment: Assignment) {
        self.assignment = assignment
        topology = assignment.topology
    }

    func run() {
        for group in assignment.groups.indices where needsRepair(assignment.groups[group]) {
            switch assignment.groups[group].status {
            case .offline, .everywhere: continue
            case .moving: redirect(group)
            case .healthy, .degraded: repair(group)
            }
        }
    }

    /// A quick check that spares most groups the steps below.
    private func needsRepair(_ group: Assignment.Group) -> Bool {
        var hasLeader = false
        for node in group.nodes {
            guard topology.nodes[node].isAvailable, group.rule.isAllowed[node],
                topology.rackPeers(of: node, among: group.nodes) < group.rule.rackLimit
            else { return true }
            hasLeader = hasLeader || group.rule.mayLead[node]
        }
        return !hasLeader || group.nodes.count != group.rule.replicas
            || !assignment.blockedTargets(of: group).isEmpty
    }

    /// Changes the target of a move in progress only if it could not, or must not, be reached.
    private func redirect(_ index: Int) {
        let group = assignment.groups[index]
        for node in assignment.blockedTargets(of: group) {
            guard let other = substitute(for: node, in: index, keepsRules: false) else { continue }
            assignment.replace(node, with: other, in: index, because: .missingReplica)
        }
        for node in assignment.groups[index].nodes {
            let isArriving = !group.origin.contains(node)
            guard let reason = eviction(of: node, group.rule), isArriving || reason == .deadNode
            else { continue }
            if let substitute = substitute(for: node, in: index, keepsRules: reason == .drain) {
                assignment.replace(node, with: substitute, in: index, because: reason)
            } else if isArriving, reason != .drain, assignment.groups[index].nodes.count > 1 {
                let former = group.origin.first {
                    !assignment.groups[index].nodes.contains($0) && topology.nodes[$0].isStaying
                }
                assignment.replace(node, with: former, in: index, because: reason)
            }
        }
    }

    private func repair(_ index: Int) {
        let group = assignment.groups[index]
        dropExcess(index)
        let evictions = assignment.groups[index].nodes.compactMap { node in
            eviction(of: node, group.rule).map { (node: node, reason: $0) }
        }
        // Spare nodes go to the most urgent need first.
        for (node, reason) in evictions where reason == .deadNode {
            exchange(node, in: index, reason)
        }
        while assignment.groups[index].nodes.count < group.rule.replicas,
            let node = substitute(for: nil, in: index, keepsRules: false)
        {
            assignment.replace(nil, with: node, in: index, because: .missingReplica)
        }
        for (node, reason) in evictions where reason != .deadNode {
            exchange(node, in: index, reason)
        }
        guard group.isBalanced else { return }
        spreadOverRacks(index)
        enterLeaderRegion(index)
    }

    private func eviction(of node: Int, _ rule: GroupRule) -> MoveReason? {
        if topology.nodes[node].liveness == .dead { return .deadNode }
        if !rule.isAllowed[node] { return .region }
        return topology.nodes[node].isDrained || !topology.nodes[node].isStaying ? .drain : nil
    }

    /// A member that is being removed loses its replica even without a substitute.
    private func exchange(_ node: Int, in group: Int, _ reason: MoveReason) {
        let isStaying = topology.nodes[node].isStaying
        let new = substitute(for: node, in: group, keepsRules: reason == .drain && isStaying)
        guard new != nil || !isStaying && assignment.groups[group].nodes.count > 1 else { return }
        assignment.replace(node, with: new, in: group, because: reason)
    }

    /// Drops replicas that are down first, and a live one only if all that remain are live.
    private func dropExcess(_ index: Int) {
        let rule = assignment.groups[index].rule
        while case let nodes = assignment.groups[index].nodes, nodes.count > rule.replicas {
            let leaders = nodes.count { rule.mayLead[$0] }
            func rank(_ node: Int) -> (Int, Int, Int, Int, Int, Int) {
                (
                    topology.nodes[node].liveness == .up ? 0 : 1,
                    eviction(of: node, rule).map { $0 == .drain ? 1 : 2 } ?? 0,
                    max(0, topology.rackPeers(of: node, among: nodes) + 1 - rule.rackLimit),
                    rule.mayLead[node] && leaders == 1 ? 0 : 1,
                    assignment.holds[node],
                    node == nodes[0] ? 0 : 1
                )
            }
            guard let worst = nodes.max(by: { rank($0) < rank($1) }) else { return }
            assignment.replace(worst, with: nil, in: index, because: .excessReplica)
        }
    }

    private func spreadOverRacks(_ index: Int) {
        let rule = assignment.groups[index].rule
        for node in assignment.groups[index].nodes.sorted(by: {
            assignment.holds[$0] > assignment.holds[$1]
        }) {
            let nodes = assignment.groups[index].nodes
            let peers = topology.rackPeers(of: node, among: nodes)
            guard peers >= rule.rackLimit,
                let new = substitute(for: node, in: index, keepsRules: true),
                topology.rackPeers(of: new, among: nodes, excluding: node) < peers
            else { continue }
            assignment.replace(node, with: new, in: index, because: .rack)
        }
    }

    private func enterLeaderRegion(_ index: Int) {
        let (rule, nodes) = (assignment.groups[index].rule, assignment.groups[index].nodes)
        guard !nodes.contains(where: { rule.mayLead[$0] }),
            let old = nodes.max(by: { assignment.holds[$0] < assignment.holds[$1] }),
            let new = substitute(for: old, in: index, keepsRules: true), rule.mayLead[new]
        else { return }
        assignment.replace(old, with: new, in: index, because: .leaderRegion)
    }

    /// The best node to take the place of `old`, or to join the group.
    ///
    /// With `keepsRules`, it must not break the rack limit by more than `old` does, nor take the
    /// group's last replica out of the leader region.
    private func substitute(for old: Int?, in index: Int, keepsRules: Bool) -> Int? {
        let group = assignment.groups[index]
        func excess(_ node: Int) -> Int {
            let peers = topology.rackPeers(of: node, among: group.nodes, excluding: old ?? -1)
            return max(0, peers + 1 - group.rule.rackLimit)
        }
        let excessMax = keepsRules ? old.map(excess) ?? 0 : .max
        let needsLeader = !group.nodes.contains { $0 != old && group.rule.mayLead[$0] }
        let keepsLeader = keepsRules && needsLeader && old.map { group.rule.mayLead[$0] } == true
        var best: (node: Int, rank: (Int, Int, Int, Int))?
        for node in assignment.availableNodes
        where group.rule.isAllowed[node] && !group.nodes.contains(node) {
            let hasCopy = group.origin.contains(node)
            let rank = (
                excess(node), hasCopy ? 0 : 1, needsLeader && !group.rule.mayLead[node] ? 1 : 0,
                assignment.holds[node]
            )
            guard hasCopy || assignment.room[node] > 0 && assignment.fits(index, on: node),
                rank.0 <= excessMax,
                !keepsLeader || group.rule.mayLead[node]
            else { continue }
            if best.map({ rank < $0.rank }) ?? true { best = (node, rank) }
        }
        return best?.node
    }
}
