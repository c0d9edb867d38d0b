internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Transfers leadership as an operator or a graceful shutdown would.
final class LeadershipWorkload: SimulationComponent, Workload, NodeObserver, TurnObserver {
    let context: SimulationContext
    private let host: NodeHost
    /// Transfers that have no outcome yet.
    private var pending: [(number: UInt64, node: SimulatedNode)] = []
    private var lastNumber: UInt64 = 0

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    /// Asks a leader, or sometimes any node, to give up one group or all of them.
    func requestRandomTransfer() {
        let nodes = host.cluster.nodes
        let group = faultRandom.pick(host.monitors.catalog.permanentGroups)
        let leader = host.cluster.awakeNodes.first { $0.status(group)?.isLeader ?? false }
        guard let node = faultRandom.happens(permille: 100) ? faultRandom.pick(nodes) : leader,
            node.isAwake(at: now), let process = node.process
        else { return }
        mark(.transferAsked)
        guard !faultRandom.happens(permille: 200) else {
            log("node \(node.id) transfers all its leaderships")
            for shard in process.shards { shard.call { _ = $0.transferAllLeaderships() } }
            return
        }
        let successor = faultRandom.pick(nodes)
        if options.has(.partitions), faultRandom.happens(permille: 400) {
            // The successor is cut off just as it takes over.
            let delay = options.network.typicalDelay * 4 + options.diskLatency
            schedule(after: faultRandom.between(0...delay)) { self.host.network.isolate(successor) }
        }
        transfer(group, from: node, to: successor)
    }

    /// Transfers leadership to an up-to-date follower while the leader confirms a read.
    ///
    /// Returns false if there is no such follower.
    func transferDuringRead(_ group: GroupID, from leader: SimulatedNode) -> Bool {
        guard leader.isAwake(at: now), let owner = leader.process?.owner(of: group) else {
            return false
        }
        let lastIndex = owner.shard.status(group)?.lastIndex
        let candidates = host.cluster.awakeNodes.filter {
            $0 !== leader && owner.shard.heldIndex(of: group, on: $0.id) == lastIndex
        }
        guard !candidates.isEmpty else { return false }
        transfer(group, from: leader, to: faultRandom.pick(candidates))
        // This read's result is not checked. Later reads of clients must not share its round.
        owner.call { $0.read(group, for: DirectCaller.anonymous.waiter(lastNumber)) }
        mark(.transferAsked)
        return true
    }

    /// Asks the group's current leader to transfer it to the node, without requiring an outcome.
    func appoint(_ node: SimulatedNode, leaderOf group: GroupID) {
        guard isFaulty, let leader = host.cluster.leader(of: group), leader.isAwake(at: now) else {
            return
        }
        log("node \(node.id) is to lead group \(group)")
        leader.process?.owner(of: group).call {
            $0.transferLeadership(of: group, to: node.id, for: DirectCaller.leadership.waiter())
        }
    }

    private func transfer(_ group: GroupID, from node: SimulatedNode, to successor: SimulatedNode) {
        log("node \(node.id) is to transfer group \(group) to node \(successor.id)")
        guard node.status(group) != nil, node.shard(of: group)?.isReady == true else { return }
        lastNumber += 1
        pending.append((lastNumber, node))
        let waiter = DirectCaller.leadership.waiter(lastNumber)
        node.process?.owner(of: group).call {
            $0.transferLeadership(of: group, to: successor.id, for: waiter)
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for completion in effects.completions where DirectCaller.leadership.owns(completion) {
            pending.removeAll { $0.number == completion.waiter.request }
            log("\(host) completes a transfer: \(completion.result)")
            switch completion.result {
            case .leadershipTransferred: mark(.leadershipTransferred)
            case .refused(.notLeader), .refused(.notTransferred), .refused(.tooManyRequests):
                mark(.leadershipNotTransferred)
            case .refused(.notVoter)
            where options.changesMembers || options.placesSecondKeyspace
                || options.nodes > ControlVoters.countDefault:
                continue
            default:
                throw Violation(.orderlyStop, "a valid transfer ends with \(completion.result)")
            }
        }
    }

    func nodeStopped(_ node: SimulatedNode) { pending.removeAll { $0.node === node } }

    func faultsEnded() { pending.removeAll(where: \.node.isLeftBroken) }

    func pendingConvergence() -> Violation? {
        pending.first.map { Violation(.availability, "node \($0.node.id) never ends a transfer") }
    }
}
