internal import MartletModel

/// The planner's working copy of the groups of one kind, in which moves in progress count as finished.
final class Assignment {
    enum Status {
        /// Every replica is up and none is moving.
        case healthy

        /// A replica is down, but the group has a majority.
        case degraded
        case moving

        /// The group has no majority, and cannot change its members.
        case offline

        /// A keyspace that stays on every member, of which only the leader can change.
        case everywhere
    }

    struct Group {
        let id: GroupID
        let changes: UInt64
        let rule: GroupRule
        let isManual: Bool
        let status: Status

        /// The assigned nodes, and those that had the data before a move in progress.
        let current: [Int]
        let origin: [Int]

        /// The planned nodes, the preferred leader first.
        var nodes: [Int]

        /// The most urgent reason for a change; nil if there is none.
        var reason: MoveReason?

        /// Whether replicas may move for balance.
        var isBalanced: Bool { status == .healthy && !isManual }

        var isLeaderAdjustable: Bool { status != .offline && status != .moving && !isManual }
    }

    let topology: Topology
    private(set) var groups: [Group] = []

    /// By topic, its indexes in `groups`; empty unless they are partitions.
    var topics: [Range<Int>] = []

    /// By node, the replicas in `groups`.
    private(set) var holds: [Int]

    /// By node, how many more replicas it can take.
    ///
    /// Replicas that leave do not add to it, because they occupy the node until their moves end.
    private(set) var room: [Int]

    /// Nil unless the groups are keyspaces.
    var keyBudget: KeyBudget?

    /// The nodes that take replicas and leadership of this kind now.
    let availableNodes: [Int]

    init(_ kind: GroupKind, _ topology: Topology, room: [Int]) {
        self.topology = topology
        self.room = room
        holds = Array(repeating: 0, count: room.count)
        availableNodes = topology.nodes.indices.filter {
            topology.nodes[$0].isAvailable && (kind == .keyspace || topology.nodes[$0].servesKafka)
        }
    }

    func add(
        _ group: ReplicatedGroup,
        _ rule: GroupRule,
        isEverywhere: Bool = false,
        reason: MoveReason? = nil
    ) {
        let nodes = topology.indexes(of: group.replicas)
        let isMoving = group.moves.areUnderWay
        let origin = isMoving ? topology.indexes(of: group.moves.origin) : nodes
        var live = 0
        for node in origin where topology.nodes[node].liveness == .up { live += 1 }
        let status: Status =
            if live <= group.establishedReplicas.count / 2 || nodes.count < group.replicas.count {
                .offline
            } else if isEverywhere {
                .everywhere
            } else if isMoving {
                .moving
            } else {
                live == nodes.count ? .healthy : .degraded
            }
        for node in nodes { holds[node] += 1 }
        groups.append(
            Group(
                id: group.group,
                changes: group.moves.changes,
                rule: rule,
                isManual: group.assignedCount != nil,
                status: status,
                current: nodes,
                origin: origin,
                nodes: nodes,
                reason: status == .offline ? nil : reason
            )
        )
    }

    /// Puts `new` in the position of `old`; nil for either removes or appends a replica.
    func replace(_ old: Int?, with new: Int?, in group: Int, because reason: MoveReason) {
        var position = groups[group].nodes.count
        if let old, let found = groups[group].nodes.firstIndex(of: old) {
            position = found
            groups[group].nodes.remove(at: found)
            holds[old] -= 1
        }
        if let new {
            groups[group].nodes.insert(new, at: position)
            holds[new] += 1
            if !groups[group].origin.contains(new) {
                room[new] -= 1
                keyBudget?.add(groups[group].id, to: topology.nodes[new].id)
            }
        }
        note(reason, in: group)
    }

    /// Whether the node has memory for a copy of the group's keys.
    func fits(_ group: Int, on node: Int) -> Bool {
        keyBudget?.fits(groups[group].id, on: topology.nodes[node].id) ?? true
    }

    /// The nodes that the group is moving to, but that have no memory for its keys.
    func blockedTargets(of group: Group) -> [Int] {
        keyBudget?.blockedMoves[group.id].map { topology.indexes(of: $0) } ?? []
    }

    func makeLeader(_ node: Int, of group: Int, because reason: MoveReason) {
        guard let position = groups[group].nodes.firstIndex(of: node) else {
            preconditionFailure("a leader holds a replica")
        }
        groups[group].nodes.swapAt(0, position)
        note(reason, in: group)
    }

    /// Whether the rules let the replica on `source` go to the zone of `target`.
    ///
    /// If not, no node of that zone can take it. Otherwise `target` can, unless it has a replica.
    func allowsZone(of target: Int, for group: Int, from source: Int) -> Bool {
        let (rule, nodes) = (groups[group].rule, groups[group].nodes)
        guard rule.isAllowed[target],
            topology.nodes[source].rack == topology.nodes[target].rack
                || topology.rackPeers(of: target, among: nodes) < rule.rackLimit
        else { return false }
        return rule.mayLead[target] || !rule.mayLead[source]
            || nodes.contains { $0 != source && rule.mayLead[$0] && topology.nodes[$0].isAvailable }
    }

    /// Whether the group is unchanged so far, and its replica on `source` may go to `target`.
    func canMove(_ group: Int, from source: Int, to target: Int) -> Bool {
        groups[group].reason == nil && !groups[group].nodes.contains(target)
            && allowsZone(of: target, for: group, from: source) && fits(group, on: target)
    }

    func canLead(_ node: Int, _ rule: GroupRule) -> Bool {
        topology.nodes[node].isAvailable && rule.mayLead[node] && rule.isAllowed[node]
    }

    /// By node, its groups that may move for balance.
    ///
    /// Consecutive partitions are far apart in each list, so that any prefix samples all topics evenly.
    func balancedGroupsByNode() -> [[Int]] {
        var lists = [[Int]](repeating: [], count: holds.count)
        var step = max(1, groups.count * 618 / 1_000)
        while Self.greatestCommonDivisor(step, groups.count) > 1, !groups.isEmpty { step += 1 }
        for index in groups.indices {
            let group = index * step % groups.count
            guard groups[group].isBalanced else { continue }
            for node in groups[group].nodes { lists[node].append(group) }
        }
        return lists
    }

    /// The difference between two nodes' counts that is left alone: one, or 5 % of the mean.
    func tolerance(of counts: [Int]) -> Int {
        max(1, availableNodes.reduce(0) { $0 + counts[$1] } / max(1, availableNodes.count) / 20)
    }

    /// Nil if the plan leaves the group as it is.
    func move(of index: Int) -> PlannedMove? {
        guard let reason = groups[index].reason else { return nil }
        let group = groups[index]
        guard group.nodes != group.current || reason == .keyspacePlacement else { return nil }
        let move = ReplicaMove(
            group: group.id,
            changes: group.changes,
            isManual: group.isManual,
            from: topology.ids(of: group.current),
            to: topology.ids(of: group.nodes)
        )
        return PlannedMove(move: move, reason: reason)
    }

    /// The moves of an exchange, which must all start at the same time.
    func linkedMoves(of indexes: [Int], because reason: MoveReason) -> [PlannedMove] {
        indexes.map { index in
            guard let planned = move(of: index) else {
                preconditionFailure("an exchange changes all its groups")
            }
            return PlannedMove(
                move: planned.move,
                reason: reason,
                isPairedWithNext: index != indexes.last
            )
        }
    }

    private func note(_ reason: MoveReason, in group: Int) {
        groups[group].reason = min(groups[group].reason ?? reason, reason)
    }

    private static func greatestCommonDivisor(_ a: Int, _ b: Int) -> Int {
        b == 0 ? a : greatestCommonDivisor(b, a % b)
    }
}
