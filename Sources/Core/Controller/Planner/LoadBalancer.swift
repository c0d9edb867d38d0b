internal import MartletModel

/// Relieves overloaded nodes by exchanging a hot group for a colder one of the same kind.
///
/// Every node keeps its numbers of replicas and leaders, no topic becomes skewed, and sizes stay within what
/// `ByteBalancer` accepts, so no other balancer undoes an exchange. Each node that gains load ends well below
/// where the relieved one began, so exchanges cannot cycle.
struct LoadBalancer {
    /// The overloaded nodes that one plan examines, and the groups of each kind on them.
    private static let sourcesMax = 16
    private static let hotGroupsMax = 32

    /// An exchange must take this fraction of the tolerance off its node to be worth its cost.
    private static let leaderReliefDivisor = 64
    private static let replicaReliefDivisor = 8

    /// An exchange that removes this fraction of a node's excess is never too small a share of it.
    private static let excessSharesMin = 8

    /// The leadership or a replica of one group, with its load, going from one node to another.
    private struct Transfer {
        let group: Int
        let source: Int
        let target: Int
        let load: Int
    }

    /// A cycle of transfers that begins with the hot group, and the highest load that it leaves.
    private struct Exchange {
        let pool: Pool
        let cycle: [Transfer]
        let peak: Int
    }

    /// The groups of one kind.
    private struct Pool {
        let assignment: Assignment
        let topicLeaders: TopicLeaders
        let rates: [GroupRate]

        /// By node, its groups that are not cooling down, coldest first.
        let held: [[Int]]

        func isColder(_ cold: Int, than hot: Int) -> Bool {
            GroupRate.isClearlyBelow(rates[cold].total, rates[hot].total)
        }

        func isLeader(_ node: Int, of group: Int) -> Bool {
            assignment.groups[group].nodes[0] == node
        }

        /// Whether two transfers can be in one cycle without skewing the leaders of a topic.
        func canCombine(_ first: Transfer, _ second: Transfer) -> Bool {
            func isTolerated(_ step: Transfer) -> Bool {
                !isLeader(step.source, of: step.group)
                    || topicLeaders.tolerates(step.group, from: step.source, to: step.target)
            }
            return topicLeaders.areInOneTopic(first.group, second.group)
                || isTolerated(first) && isTolerated(second)
        }

        func load(of group: Int, on node: Int) -> Int {
            let count = assignment.groups[group].nodes.count
            return rates[group].load(isLeader: isLeader(node, of: group), replicas: count)
        }

        /// The leaderships that a node can give away, coldest first.
        func leaderTransfers(from node: Int) -> [Transfer] {
            held[node].flatMap { index -> [Transfer] in
                let group = assignment.groups[index]
                guard group.nodes[0] == node, group.reason == nil, group.isLeaderAdjustable else {
                    return []
                }
                let load = load(of: index, on: node) - rates[index].written
                return group.nodes.dropFirst().filter { assignment.canLead($0, group.rule) }
                    .map { Transfer(group: index, source: node, target: $0, load: load) }
            }
        }

        /// The replicas that can move between two nodes, coldest first; a leader stays one.
        func replicaTransfers(from source: Int, to target: Int) -> [Transfer] {
            held[source].filter {
                assignment.groups[$0].isBalanced
                    && assignment.canMove($0, from: source, to: target)
                    && (!isLeader(source, of: $0)
                        || assignment.canLead(target, assignment.groups[$0].rule))
            }.map {
                Transfer(group: $0, source: source, target: target, load: load(of: $0, on: source))
            }
        }
    }

    private let observations: ClusterObservations
    private let topology: Topology
    private let minBytes: Int
    private let pools: [Pool]
    private var loads: NodeLoads

    /// The overloaded nodes, the worst first.
    private let sources: [Int]

    /// Nil if no node is overloaded; `assignments` must have no planned or running move.
    init?(
        _ assignments: [Assignment],
        _ image: MetadataImage,
        _ topology: Topology,
        _ observations: ClusterObservations
    ) {
        let (history, sustained) = (observations.load, observations.load.sustainedRates)
        let loads = NodeLoads(sustained, history.defaultKeyspaceLeader, image, topology)
        let overloaded = topology.nodes.indices
            .filter { topology.nodes[$0].isAvailable && loads.totals[$0] > loads.limit }
            .filter { !history.isBackingOff(topology.nodes[$0].id) }
            .sorted { loads.totals[$0] > loads.totals[$1] }
        guard !overloaded.isEmpty else { return nil }
        let ratesByGroup = Dictionary(uniqueKeysWithValues: sustained.map { ($0.group, $0) })
        pools = assignments.map { assignment in
            let rates = assignment.groups.map {
                ratesByGroup[$0.id] ?? GroupRate($0.id, written: 0)
            }
            var held = [[Int]](repeating: [], count: topology.nodes.count)
            for index in rates.indices.sorted(by: { rates[$0].total < rates[$1].total })
            where !history.isCoolingDown(rates[index].group) {
                for node in assignment.groups[index].nodes { held[node].append(index) }
            }
            return Pool(
                assignment: assignment,
                topicLeaders: TopicLeaders(assignment),
                rates: rates,
                held: held
            )
        }
        sources = Array(overloaded.prefix(Self.sourcesMax))
        minBytes = BalancerSettings(image).minBytes
        self.observations = observations
        self.topology = topology
        self.loads = loads
    }

    /// Plans one exchange of leaders for each overloaded node, or else one swap of replicas in all.
    mutating func run() -> [PlannedMove] {
        var moves: [PlannedMove] = []
        for node in sources where loads.totals[node] > loads.limit {
            let exchanges = pools.flatMap { leaderExchanges(relieving: node, in: $0) }
            moves += applyBest(of: exchanges, because: .leaderLoad)
        }
        guard !observations.groupSizes.isEmpty else { return moves }
        // A group that is cooling down may yet allow an exchange of leaders, which copies nothing.
        for node in sources
        where moves.isEmpty
            && pools.allSatisfy({ $0.held[node].count == $0.assignment.holds[node] })
        {
            let swaps = pools.flatMap { replicaSwaps(relieving: node, in: $0) }
            moves = applyBest(of: swaps, because: .replicaLoad)
        }
        return moves
    }

    /// In a large cluster two nodes share few groups, so a cold leadership may return through a third.
    private func leaderExchanges(relieving node: Int, in pool: Pool) -> [Exchange] {
        let nodes = topology.nodes.indices
        let transfers = nodes.map { source in
            var byTarget = [[Transfer]](repeating: [], count: nodes.count)
            for transfer in pool.leaderTransfers(from: source) {
                byTarget[transfer.target].append(transfer)
            }
            return byTarget
        }
        func coldest(to target: Int, after cycle: [Transfer]) -> Transfer? {
            transfers[cycle[cycle.count - 1].target][target].first { next in
                cycle.allSatisfy { pool.canCombine($0, next) }
            }
        }
        let relief = reliefMin(of: node, movesLeaders: true)
        let candidates = pool.leaderTransfers(from: node).filter { accepts($0.target, from: node) }
        return candidates.suffix(Self.hotGroupsMax).compactMap { hot in
            if let cold = coldest(to: node, after: [hot]),
                let direct = exchange([hot, cold], in: pool, reliefMin: relief)
            {
                return direct
            }
            return nodes.compactMap { third -> Exchange? in
                guard let first = coldest(to: third, after: [hot]),
                    let second = coldest(to: node, after: [hot, first])
                else { return nil }
                return exchange([hot, first, second], in: pool, reliefMin: relief)
            }.min { $0.peak < $1.peak }
        }
    }

    private func replicaSwaps(relieving node: Int, in pool: Pool) -> [Exchange] {
        let assignment = pool.assignment
        guard assignment.room[node] > 0, assignment.availableNodes.contains(node) else { return [] }
        let bytes = ByteBalancer(assignment, bytes: observations.groupSizes, minBytes: minBytes)
        let relief = reliefMin(of: node, movesLeaders: false)
        var swaps: [Exchange] = []
        for target in assignment.availableNodes
        where assignment.room[target] > 0 && accepts(target, from: node) {
            let returning = pool.replicaTransfers(from: target, to: node)
            let allowed = bytes.toleratedShift(from: node, to: target)
            for hot in pool.replicaTransfers(from: node, to: target).suffix(Self.hotGroupsMax) {
                let cold = returning.first {
                    allowed.contains(bytes.sizes[hot.group] - bytes.sizes[$0.group])
                        && pool.isLeader(target, of: $0.group) == pool.isLeader(node, of: hot.group)
                        && pool.canCombine(hot, $0)
                }
                if let cold, let swap = exchange([hot, cold], in: pool, reliefMin: relief) {
                    swaps.append(swap)
                }
            }
        }
        return swaps
    }

    /// The load that an exchange must take off a node.
    ///
    /// It is at least a busy group's share of the excess, so that a node with one immovable group
    /// does not shed all its small ones in vain.
    private func reliefMin(of node: Int, movesLeaders: Bool) -> Int {
        let busy = pools.reduce(0) { count, pool in
            count
                + pool.held[node].count {
                    pool.rates[$0].total > 0 && (!movesLeaders || pool.isLeader(node, of: $0))
                }
        }
        let excess = loads.totals[node] - (loads.limit - loads.tolerance)
        let divisor = movesLeaders ? Self.leaderReliefDivisor : Self.replicaReliefDivisor
        return max(loads.tolerance / divisor, excess / max(busy, Self.excessSharesMin))
    }

    /// Whether `target` may gain load for the sake of `source`.
    private func accepts(_ target: Int, from source: Int) -> Bool {
        loads.totals[source] - loads.totals[target] > loads.tolerance
            && !observations.full.contains(topology.nodes[target].id)
    }

    /// Nil if the cycle does too little, or would only move the overload elsewhere.
    private func exchange(_ cycle: [Transfer], in pool: Pool, reliefMin: Int) -> Exchange? {
        let hot = cycle[0]
        let (before, relief) = (loads.totals[hot.source], hot.load - cycle[cycle.count - 1].load)
        guard relief > reliefMin else { return nil }
        var peak = before - relief
        for (arriving, leaving) in zip(cycle, cycle.dropFirst()) {
            guard pool.isColder(leaving.group, than: hot.group) else { return nil }
            let (node, gain) = (arriving.target, arriving.load - leaving.load)
            guard gain > 0 else { continue }
            guard accepts(node, from: hot.source), gain <= (before - loads.totals[node]) / 4 * 3
            else { return nil }
            peak = max(peak, loads.totals[node] + gain)
        }
        return Exchange(pool: pool, cycle: cycle, peak: peak)
    }

    private mutating func applyBest(
        of exchanges: [Exchange],
        because reason: MoveReason
    ) -> [PlannedMove] {
        func rank(_ exchange: Exchange) -> (Int, Int, Int) {
            (exchange.peak, loads.totals[exchange.cycle[0].target], exchange.cycle.count)
        }
        guard let best = exchanges.min(by: { rank($0) < rank($1) }) else { return [] }
        let assignment = best.pool.assignment
        for step in best.cycle {
            if best.pool.isLeader(step.source, of: step.group) {
                best.pool.topicLeaders.transfer(step.group, from: step.source, to: step.target)
            }
            if reason == .leaderLoad {
                assignment.makeLeader(step.target, of: step.group, because: reason)
            } else {
                assignment.replace(
                    step.source,
                    with: step.target,
                    in: step.group,
                    because: reason
                )
            }
            loads.totals[step.source] -= step.load
            loads.totals[step.target] += step.load
        }
        return assignment.linkedMoves(of: best.cycle.map(\.group), because: reason)
    }
}
