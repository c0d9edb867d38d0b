internal import MartletModel

/// Compares the cluster's placement with its rules, and plans the moves that close the gap.
///
/// It is a pure function and keeps no state, so any node can plan, and a new control leader resumes by
/// planning again. Moves in progress count as finished.
public struct PlacementPlanner {
    private let image: MetadataImage
    private let observations: ClusterObservations
    private let topology: Topology
    private var rules: RuleCache

    /// The plan is empty unless `MetadataImage.isPlacementEnabled`; a pause does not affect it.
    public static func plan(
        _ image: MetadataImage,
        _ observations: ClusterObservations
    ) -> PlacementPlan {
        guard image.isPlacementEnabled else { return PlacementPlan() }
        var planner = PlacementPlanner(image, observations)
        return planner.plan()
    }

    private init(_ image: MetadataImage, _ observations: ClusterObservations) {
        self.image = image
        self.observations = observations
        topology = Topology(image, down: observations.down, dead: observations.dead)
        rules = RuleCache(topology)
    }

    private mutating func plan() -> PlacementPlan {
        var plan = PlacementPlan()
        // A node that has not reported its region would seem to be outside every pin.
        let unlocated = topology.nodes.filter { image.region(of: $0.id) == nil }
        guard !unlocated.contains(where: { $0.liveness == .up && $0.isStaying }) else {
            return plan
        }
        plan.controlVoters = controlVoters()
        // Balancing around a node that is about to return would be undone afterwards.
        let isStable = !topology.nodes.contains { $0.isStaying && $0.liveness == .down }
        var room = topology.nodes.map { node in
            observations.full.contains(node.id)
                ? 0
                : (image.node(node.id)?.replicaCapacity ?? .max) - image.replicaCount(on: node.id)
        }
        var byReason: [MoveReason: [PlannedMove]] = [:]
        var assignments: [Assignment] = []
        for kind in GroupKind.allCases {
            let assignment = assignment(of: kind, room: room)
            for move in self.moves(in: assignment, isStable: isStable) {
                byReason[move.reason, default: []].append(move)
            }
            room = assignment.room
            assignments.append(assignment)
            for group in assignment.groups
            where group.status == .moving && assignment.blockedTargets(of: group).isEmpty
                && group.current.allSatisfy({ topology.nodes[$0].liveness == .up })
            {
                plan.activeGroups.append(group.id)
            }
        }
        plan.moves = byReason.sorted { $0.key < $1.key }.flatMap(\.value)
        // Load comes last, and only in a cluster that is otherwise at rest.
        if isStable, plan.isEmpty, observations.load.hasLoad,
            !assignments.contains(where: { $0.groups.contains { $0.status == .moving } }),
            var balancer = LoadBalancer(assignments, image, topology, observations)
        {
            plan.moves = balancer.run()
        }
        return plan
    }

    private mutating func assignment(of kind: GroupKind, room: [Int]) -> Assignment {
        let assignment = Assignment(kind, topology, room: room)
        if kind == .keyspace {
            assignment.keyBudget = KeyBudget(
                self.image,
                sizes: observations.memorySizes,
                viewBytes: observations.viewBytes
            )
        }
        let image = image
        rules.forEachGroup(kind, in: image) { group, rule, unplaced in
            guard let unplaced else { return assignment.add(group, rule) }
            if image.needsPlacement(unplaced) {
                assignment.add(group, rule, reason: .keyspacePlacement)
            } else {
                assignment.add(group, rule, isEverywhere: true)
            }
        }
        if kind == .partition {
            for topic in image.topics {
                let first = assignment.topics.last?.upperBound ?? 0
                assignment.topics.append(first..<first + topic.partitions.count)
            }
        }
        return assignment
    }

    private func moves(in assignment: Assignment, isStable: Bool) -> [PlannedMove] {
        RepairPass(assignment).run()
        if isStable { ReplicaBalancer.run(on: assignment) }
        var swaps: [(large: Int, small: Int)] = []
        // Sizes are unreliable while replicas are being copied.
        if isStable, !observations.groupSizes.isEmpty,
            assignment.groups.allSatisfy({ $0.reason == nil && $0.status != .moving })
        {
            let minBytes = BalancerSettings(image).minBytes
            var balancer = ByteBalancer(
                assignment,
                bytes: observations.groupSizes,
                minBytes: minBytes
            )
            swaps = balancer.run()
        }
        var leaders = LeaderBalancer(assignment)
        leaders.applyRules()
        if isStable { leaders.balance() }
        var moves = swaps.flatMap {
            assignment.linkedMoves(of: [$0.large, $0.small], because: .byteBalance)
        }
        let swapped = Set(swaps.flatMap { [$0.large, $0.small] })
        for index in assignment.groups.indices {
            if let move = assignment.move(of: index), !swapped.contains(index) {
                moves.append(move)
            }
        }
        return moves
    }

    /// The control voters follow the rules of a keyspace with as many replicas, but are not balanced.
    private mutating func controlVoters() -> [NodeID]? {
        let limit = image.controlVoterLimit
        guard image.votingMembers.count > limit else { return nil }
        let assignment = Assignment(.keyspace, topology, room: topology.nodes.map { _ in .max })
        assignment.add(
            ReplicatedGroup(group: .control, founders: image.controlVoters),
            rules.rule(.keyspace, PlacementPolicy(replicas: limit))
        )
        RepairPass(assignment).run()
        let voters = assignment.move(of: 0)?.move.to.sorted()
        return voters?.count == limit ? voters : nil
    }
}
