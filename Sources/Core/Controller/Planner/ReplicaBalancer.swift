/// Evens out replica counts by moving replicas from the fullest node to the emptiest that can take one.
///
/// Every move lowers the sum of the squared counts, so moves cannot cycle.
struct ReplicaBalancer {
    private let assignment: Assignment
    private let nodeCount: Int
    private let tolerance: Int

    /// By source node, the groups that it may give up.
    private let candidates: [[Int]]

    /// By source and target node, and by source and target zone: the candidates that are ruled out.
    private var nodeCursors: [Int]
    private var zoneCursors: [Int]

    /// A move can open others that the cursors have passed, so passes repeat until one moves nothing.
    static func run(on assignment: Assignment) {
        let tolerance = assignment.tolerance(of: assignment.holds)
        while case let counts = assignment.availableNodes.map({ assignment.holds[$0] }),
            (counts.max() ?? 0) - (counts.min() ?? 0) > tolerance
        {
            var pass = ReplicaBalancer(assignment, tolerance: tolerance)
            guard pass.moveReplicas() else { return }
        }
    }

    private init(_ assignment: Assignment, tolerance: Int) {
        self.assignment = assignment
        self.tolerance = tolerance
        nodeCount = assignment.holds.count
        candidates = assignment.balancedGroupsByNode()
        nodeCursors = Array(repeating: 0, count: nodeCount * nodeCount)
        zoneCursors = nodeCursors
    }

    private mutating func moveReplicas() -> Bool {
        var sources = assignment.availableNodes
        var hasMoved = false
        while let source = sources.max(by: { assignment.holds[$0] < assignment.holds[$1] }) {
            guard let target = emptiestTarget(of: source) else {
                sources.removeAll { $0 == source }
                continue
            }
            guard let group = nextGroup(from: source, to: target) else { continue }
            assignment.replace(source, with: target, in: group, because: .replicaBalance)
            hasMoved = true
        }
        return hasMoved
    }

    private func emptiestTarget(of source: Int) -> Int? {
        let (holds, room, end) = (assignment.holds, assignment.room, candidates[source].count)
        var (best, least): (Int?, Int) = (nil, holds[source] - tolerance)
        for node in assignment.availableNodes
        where holds[node] < least && room[node] > 0 && nodeCursors[source * nodeCount + node] < end
        {
            (best, least) = (node, holds[node])
        }
        return best
    }

    private mutating func nextGroup(from source: Int, to target: Int) -> Int? {
        let pair = source * nodeCount + target
        let zone = source * nodeCount + assignment.topology.nodes[target].zone
        let groups = candidates[source]
        var position = max(nodeCursors[pair], zoneCursors[zone])
        defer { nodeCursors[pair] = position }
        while position < groups.count {
            let group = groups[position]
            position += 1
            if assignment.groups[group].nodes.contains(source),
                assignment.allowsZone(of: target, for: group, from: source)
            {
                if !assignment.groups[group].nodes.contains(target),
                    assignment.fits(group, on: target)
                {
                    return group
                }
            } else if zoneCursors[zone] == position - 1 {
                zoneCursors[zone] = position
            }
        }
        return nil
    }
}
