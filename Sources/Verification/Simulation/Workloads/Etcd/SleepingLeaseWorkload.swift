internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Grants a long lease once the clients have stopped, and cuts the power while its keyspace sleeps.
///
/// The lease must last for its TTL, and at most for the time without a leader and five seconds more.
final class SleepingLeaseWorkload: SimulationComponent, Workload {
    private enum Outage: CaseIterable {
        case none, leader, allNodes, followersThenLeader
    }

    private static let second: UInt64 = 1_000_000_000
    private static let ttlSeconds: UInt64 = 24
    private static let pollInterval: UInt64 = 50_000_000

    let context: SimulationContext
    private let host: NodeHost
    private var grantedAt: UInt64?
    private var latenessMax: UInt64 = 0
    private var hasEnded = false

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    private var leader: SimulatedNode? { host.cluster.leader(of: .defaultKeyspace) }

    /// First called when all other leases have ended.
    func pendingConvergence() throws(Violation) -> Violation? {
        guard let bound = options.leaseLatenessMax, options.has(.leases), !hasEnded else {
            return nil
        }
        if grantedAt == nil, let process = leader?.process {
            (grantedAt, latenessMax) = (now, bound)
            let shard = process.owner(of: .defaultKeyspace).shard
            let grant = LeaseGrantRequest(ttl: Int64(Self.ttlSeconds), id: 1)
            if let leader { shard.noteTime(leader.clock.reading(at: now)) }
            shard.propose(.leaseGrant, body: grant.encoded, to: .defaultKeyspace, for: .none)
            let deadline = now + Self.ttlSeconds * Self.second
            schedule(after: Self.second) { try self.poll(until: deadline) }
            schedule(after: faultRandom.between(8 * Self.second...16 * Self.second)) {
                self.disrupt()
            }
        }
        return Violation(.leaseLateness, "the lease of a sleeping keyspace has not ended")
    }

    private func disrupt() {
        guard let leader else { return }
        if leader.shard(of: .defaultKeyspace)?.engine.replicas[.defaultKeyspace]?.isAwake == false {
            mark(.leaseSlept)
        }
        let nodes = host.cluster.nodes.filter(\.isRunning)
        switch faultRandom.pick(Outage.allCases) {
        case .none: return
        case .leader: cutPower(of: leader)
        case .allNodes: nodes.forEach(cutPower)
        case .followersThenLeader:
            nodes.filter { $0 !== leader }.forEach(cutPower)
            schedule(after: Self.second) { self.cutPower(of: leader) }
        }
        latenessMax += 5 * Self.second
    }

    private func cutPower(of node: SimulatedNode) {
        host.crash(node, losesPower: true)
        host.start(node, after: faultRandom.between(1_000_000...2 * Self.second))
    }

    private func poll(until deadline: UInt64) throws(Violation) {
        let serving = host.cluster.nodes.first {
            $0.shard(of: .defaultKeyspace)?.servingTerm(.defaultKeyspace) != nil
        }
        if serving == nil { latenessMax += Self.pollInterval }
        if serving?.keyspace(.defaultKeyspace)?.leaseCount == 0 {
            hasEnded = true
            guard now < deadline else { return }
            throw Violation(
                .leaseLifetime,
                "a sleeping lease ended \(deadline - now) ns before its TTL"
            )
        }
        guard now <= deadline + latenessMax else {
            throw Violation(.leaseLateness, "a sleeping lease is \(now - deadline) ns overdue")
        }
        schedule(after: Self.pollInterval) { try self.poll(until: deadline) }
    }
}
