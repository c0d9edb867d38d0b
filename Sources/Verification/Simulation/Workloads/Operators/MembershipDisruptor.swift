internal import MartletCheckers
internal import MartletGroups
internal import MartletModel

/// Aims partitions and leadership transfers at membership changes, which random faults rarely hit.
final class MembershipDisruptor: SimulationComponent, TurnObserver {
    let context: SimulationContext
    private let host: NodeHost
    private let transfers: LeadershipWorkload
    private var random: SeededGenerator
    /// A leader that was cut off in the middle of a configuration change.
    private var interrupted: (group: GroupID, leader: SimulatedNode)?

    init(_ host: NodeHost, transfers: LeadershipWorkload) {
        context = host.context
        self.host = host
        self.transfers = transfers
        random = SeededGenerator(seed: context.options.seed, subsystem: "disturbed changes")
    }

    private var network: PeerNetwork { host.network }

    func turnComputed(_ effects: ShardEffects, on shard: ShardHost) {
        guard options.changesMembers else { return }
        for case .becameLeader(let group, _) in effects.events {
            reinstate(after: shard.node, group)
        }
        interruptChange(on: shard)
    }

    /// Cuts a leader off before its configuration entry is replicated, or between the two entries.
    private func interruptChange(on shard: ShardHost) {
        guard isFaulty, options.has(.sieges), network.isolatedNodes.isEmpty else { return }
        let group = host.monitors.catalog.fixedGroups.first {
            shard.owns($0) && shard.shard.status($0)?.isLeader == true
                && shard.shard.members($0)?.isSettled == false
        }
        guard let group, random.happens(permille: 100), host.budget.mayLose(shard.node) else {
            return
        }
        interrupted = (group, shard.node)
        network.isolate(shard.node)
    }

    /// Returns leadership to the interrupted leader before its successor continues the change.
    private func reinstate(after successor: SimulatedNode, _ group: GroupID) {
        guard let interrupted, interrupted.group == group, interrupted.leader !== successor,
            !network.isolatedNodes.isEmpty
        else { return }
        self.interrupted = nil
        network.endPartition()
        schedule(after: 0) { self.transfers.appoint(interrupted.leader, leaderOf: group) }
    }

    /// Keeps a node from learning of a removal and then makes it lead a keyspace, so that the new
    /// leader's member list is older than its predecessor's.
    func promoteStaleNode(duringRemovalOf leaving: NodeID) {
        guard options.has(.partitions), network.isolatedNodes.isEmpty,
            let group = host.monitors.catalog.keyspaceGroups.first,
            let control = host.cluster.leader(of: .control),
            let leader = host.cluster.leader(of: group), leader !== control,
            random.happens(permille: 300)
        else { return }
        let others = host.cluster.nodes.filter {
            $0 !== control && $0 !== leader && $0.id != leaving && $0.isRunning
        }
        guard !others.isEmpty else { return }
        let stale = random.pick(others)
        network.endPartition()
        network.cut(from: control, to: stale)
        log("node \(stale.id) receives nothing from node \(control.id)")
        let time = options.electionTime
        let half = random.between(time...time * 4) + 12 * options.shard.tickNanoseconds
        network.noteIsolation(of: [stale], until: now + 2 * half)
        schedule(after: half) { self.transfers.appoint(stale, leaderOf: group) }
        network.endPartition(at: now + 2 * half)
    }
}
