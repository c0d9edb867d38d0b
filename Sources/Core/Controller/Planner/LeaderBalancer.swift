/// Chooses each group's preferred leader among its replicas, which copies no data.
///
/// Where two nodes share no group, leadership is passed along a chain of nodes that do.
/// Each step lowers the sum of the nodes' squared counts, or keeps it and lowers that sum per topic.
struct LeaderBalancer {
    private typealias Filter = (_ group: Int, _ leader: Int, _ follower: Int) -> Bool

    private let assignment: Assignment
    private let nodeCount: Int
    private var leads: [Int]
    private let topicLeaders: TopicLeaders

    /// By leader and follower, the groups that the one could hand to the other; entries can be outdated.
    private var offers: [[Int]] = []

    init(_ assignment: Assignment) {
        self.assignment = assignment
        nodeCount = assignment.holds.count
        topicLeaders = TopicLeaders(assignment)
        leads = Array(repeating: 0, count: nodeCount)
        for group in assignment.groups { if let leader = group.nodes.first { leads[leader] += 1 } }
    }

    /// Takes leadership from nodes that are dead, drained or outside the leader region.
    mutating func applyRules() {
        for index in assignment.groups.indices where assignment.groups[index].isLeaderAdjustable {
            let group = assignment.groups[index]
            let leader = assignment.topology.nodes[group.nodes[0]]
            // A node that is down for a moment keeps its groups.
            guard leader.liveness != .down, !assignment.canLead(group.nodes[0], group.rule) else {
                continue
            }
            var eligible = group.nodes.filter { assignment.canLead($0, group.rule) }
            if eligible.isEmpty, !leader.isAvailable {
                eligible = group.nodes.filter { assignment.topology.nodes[$0].isAvailable }
            }
            guard let best = eligible.min(by: { leads[$0] < leads[$1] }) else { continue }
            let reason: MoveReason =
                leader.liveness == .dead ? .deadNode : leader.isAvailable ? .leaderRegion : .drain
            transfer(index, to: best, because: reason)
        }
    }

    /// Topics come first, because evening them out does most of the work for the totals too.
    mutating func balance() {
        while evenTopics() || evenTotals() {}
    }

    /// Returns whether it has moved any leadership.
    private mutating func evenTotals() -> Bool {
        let tolerance = assignment.tolerance(of: leads)
        var (sources, hasMoved) = (assignment.availableNodes, false)
        let counts = sources.map { leads[$0] }
        guard (counts.max() ?? 0) - (counts.min() ?? 0) > tolerance else { return false }
        collectOffers()
        while let source = sources.max(by: { leads[$0] < leads[$1] }) {
            let limit = leads[source] - tolerance
            guard
                let chain = directTransfer(from: source, below: limit)
                    ?? chain(from: source, below: limit)
            else {
                sources.removeAll { $0 == source }
                continue
            }
            apply(chain)
            hasMoved = true
        }
        return hasMoved
    }

    /// Evens out the topics that are skewed or that the plan changes anyway; returns whether it has moved any.
    private mutating func evenTopics() -> Bool {
        let candidates = topicLeaders.topics.filter { topic in
            topic.isSkewed || assignment.groups[topic.groups].contains { $0.nodes != $0.current }
        }
        guard !candidates.isEmpty else { return false }
        collectOffers()
        var hasMoved = false
        for group in candidates.lazy.flatMap(\.groups)
        where assignment.groups[group].isLeaderAdjustable {
            guard let chain = exchange(of: group) else { continue }
            apply(chain)
            hasMoved = true
        }
        return hasMoved
    }

    /// A transfer that evens out the group's topic, with those that keep the totals as even as they are.
    private mutating func exchange(of group: Int) -> [(Int, Int)]? {
        let (nodes, rule) = (assignment.groups[group].nodes, assignment.groups[group].rule)
        let (source, topicLeaders) = (nodes[0], topicLeaders)
        func lead(over node: Int) -> Int {
            topicLeaders.lead(of: source, over: node, inTopicOf: group)
        }
        let targets = nodes.dropFirst().filter {
            lead(over: $0) > 1 && assignment.canLead($0, rule)
        }
        guard !targets.isEmpty, assignment.canLead(source, rule) else { return nil }
        for target in targets.sorted(by: { lead(over: $0) > lead(over: $1) }) {
            if leads[target] < leads[source] { return [(group, target)] }
            // The source has given up a group, so it counts among the nodes that lead fewer.
            let limit = leads[source]
            leads[source] -= 1
            topicLeaders.transfer(group, from: source, to: target)
            let onward = chain(from: target, below: limit) { other, leader, follower in
                topicLeaders.lead(of: leader, over: follower, inTopicOf: other) > 0
            }
            topicLeaders.transfer(group, from: target, to: source)
            leads[source] += 1
            if let onward { return [(group, target)] + onward }
        }
        return nil
    }

    private mutating func apply(_ chain: [(Int, Int)]) {
        for (group, node) in chain {
            transfer(group, to: node, because: .leaderBalance)
            offer(group)
        }
    }

    private mutating func collectOffers() {
        offers = Array(repeating: [], count: nodeCount * nodeCount)
        for group in assignment.groups.indices where assignment.groups[group].isLeaderAdjustable {
            offer(group)
        }
    }

    private mutating func transfer(_ group: Int, to node: Int, because reason: MoveReason) {
        let leader = assignment.groups[group].nodes[0]
        topicLeaders.transfer(group, from: leader, to: node)
        leads[leader] -= 1
        leads[node] += 1
        assignment.makeLeader(node, of: group, because: reason)
    }

    private mutating func offer(_ group: Int) {
        let (nodes, rule) = (assignment.groups[group].nodes, assignment.groups[group].rule)
        for node in nodes.dropFirst() where assignment.canLead(node, rule) {
            offers[nodes[0] * nodeCount + node].append(group)
        }
    }

    /// Offers that `accepts` rejects are dropped until the next pass, so that a pass examines each one once.
    private mutating func offeredGroup(
        from leader: Int,
        to follower: Int,
        accepts: Filter = { _, _, _ in true }
    ) -> Int? {
        let pair = leader * nodeCount + follower
        while let group = offers[pair].last,
            assignment.groups[group].nodes[0] != leader || !accepts(group, leader, follower)
        {
            offers[pair].removeLast()
        }
        return offers[pair].last
    }

    /// A transfer to the follower with the fewest groups, if it leads fewer than `limit`.
    private mutating func directTransfer(from source: Int, below limit: Int) -> [(Int, Int)]? {
        var (best, least): ((Int, Int)?, Int) = (nil, limit)
        for node in assignment.availableNodes where leads[node] < least {
            guard let group = offeredGroup(from: source, to: node) else { continue }
            (best, least) = ((group, node), leads[node])
        }
        return best.map { [$0] }
    }

    /// The shortest chain of transfers to a node that leads fewer than `limit`, by breadth-first search.
    private mutating func chain(
        from source: Int,
        below limit: Int,
        accepts: Filter = { _, _, _ in true }
    ) -> [(Int, Int)]? {
        guard assignment.availableNodes.contains(where: { leads[$0] < limit }) else { return nil }
        var steps = [(group: Int, from: Int)?](repeating: nil, count: nodeCount)
        var queue = [source][...]
        while let leader = queue.popFirst() {
            for node in assignment.availableNodes where node != source && steps[node] == nil {
                guard let group = offeredGroup(from: leader, to: node, accepts: accepts) else {
                    continue
                }
                steps[node] = (group, leader)
                queue.append(node)
                guard leads[node] < limit else { continue }
                var (chain, end): ([(Int, Int)], Int) = ([], node)
                while let step = steps[end] {
                    chain.append((step.group, end))
                    end = step.from
                }
                return chain
            }
        }
        return nil
    }
}
