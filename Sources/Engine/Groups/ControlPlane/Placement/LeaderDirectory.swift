internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// What a shard reports to the home shard about one of its groups.
struct LocalLeadership: Sendable {
    struct State: Sendable {
        var leader: NodeID?
        var term: Term

        /// The latest term that is known to have had a leader.
        var ledTerm: Term
    }

    var group: GroupID

    /// Nil once the shard has no active replica of the group.
    var state: State?
}

/// Knows the leaders of groups, also of those on other shards and other nodes.
///
/// The home shard answers for every group, and any other shard for those that it owns. The answers are
/// advisory: a client that is sent to a former leader is redirected from there.
public final class LeaderDirectory {
    private struct Announcement {
        var node: NodeID
        var term: Term
        var heardAt: Tick
    }

    /// One minute.
    private static let ticksBetweenSweeps: UInt64 = 1_200

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private let output: any ControlPlaneOutput

    /// Groups that are not assigned to this node, as their leaders have announced.
    private var announced: [GroupID: Announcement] = [:]

    /// On the home shard, the groups of the other shards.
    private var onOtherShards: [GroupID: LocalLeadership.State] = [:]

    /// On other shards, the groups to report at the end of the turn.
    private var changed: [GroupID] = []

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        monitor: PeerMonitor,
        output: any ControlPlaneOutput
    ) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
        self.output = output
    }

    var hasWork: Bool { !changed.isEmpty }

    /// The group's leader and its term, or nil if no live node is known to lead it.
    ///
    /// A replica that a move has removed from its group gets no more Raft messages, but stays open until
    /// the move ends. So an announcement counts unless the local replica knows of a later leader.
    public func leader(of group: GroupID) -> (node: NodeID, term: Term)? {
        let local = localState(of: group)
        // Announcements expire, because a leader that has lost its majority steps down silently.
        let lifetime =
            ControlPlaneLimits.ticksBetweenLeaderAnnouncements * ControlPlaneLimits.reportsMissedMax
        if let leader = announced[group], engine.context.tick <= leader.heardAt + lifetime,
            leader.term >= (local?.ledTerm ?? Term.zero)
        {
            return monitor.isDown(leader.node) ? nil : (leader.node, leader.term)
        }
        guard let local, let node = local.leader, !monitor.isDown(node) else { return nil }
        return (node, local.term)
    }

    /// A recent term in which the group had a leader, or zero.
    ///
    /// A replica's own term may never get one.
    public func lastTerm(of group: GroupID) -> Term {
        let announcedTerm = announced[group]?.term ?? .zero
        if let raft = engine.replicas[group]?.raft {
            return max(announcedTerm, raft.term(at: raft.lastIndex) ?? .zero)
        }
        return max(announcedTerm, onOtherShards[group]?.ledTerm ?? .zero)
    }

    /// The group's replica on this shard was opened or closed, or its leader or `isLeaving` changed.
    public func noteChange(in group: GroupID) { if !cluster.isHome { changed.append(group) } }

    /// The group was deleted.
    public func forget(_ group: GroupID) { announced[group] = nil }

    func note(_ node: NodeID, leads group: GroupID, in term: Term) {
        // An unknown group is announced again later, whereas an invalid one would be kept forever.
        guard cluster.image.hasGiven(group),
            announced[group].map({ $0.term <= term }) ?? true
        else { return }
        announced[group] = Announcement(node: node, term: term, heardAt: engine.context.tick)
    }

    func receive(_ reports: [LocalLeadership]) {
        for report in reports { onOtherShards[report.group] = report.state }
    }

    func announce(_ replica: Replica) { for peer in cluster.peers { announce(replica, to: peer) } }

    func announceAll(to node: NodeID) {
        for replica in engine.replicas where replica.isLeader { announce(replica, to: node) }
    }

    /// Repeats a share of the announcements, so that no tick sends them all.
    func tick() {
        let interval = ControlPlaneLimits.ticksBetweenLeaderAnnouncements
        let first = Int(engine.context.tick.number % UInt64(interval))
        for position in stride(from: first, to: engine.replicas.positionCount, by: interval) {
            if let replica = engine.replicas[position: position], replica.isLeader {
                announce(replica)
            }
        }
        // An announcement may arrive after its group's deletion, and a snapshot names no deletions.
        guard engine.context.tick.number.isMultiple(of: Self.ticksBetweenSweeps) else { return }
        announced = announced.filter { cluster.image.replicatedGroup($0.key) != nil }
    }

    func flush() {
        guard hasWork else { return }
        let reports = changed.map { LocalLeadership(group: $0, state: localState(of: $0)) }
        changed.removeAll()
        output.send(.leaders(reports), to: .home)
    }

    private func localState(of group: GroupID) -> LocalLeadership.State? {
        guard let replica = engine.replicas[group] else { return onOtherShards[group] }
        guard !replica.isLeaving else { return nil }
        let term = replica.raft.term
        let ledTerm = replica.hasKnownLeader ? term : lastTerm(of: group)
        return LocalLeadership.State(leader: replica.leaderNode, term: term, ledTerm: ledTerm)
    }

    func announce(_ replica: Replica, to node: NodeID) {
        guard let holders = replica.placement.replicas, !holders.contains(node) else { return }
        engine.peers.send(.leads(replica.id, replica.raft.term), to: node)
    }
}
