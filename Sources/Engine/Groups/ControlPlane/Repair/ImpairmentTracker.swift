internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Tells every node which replicas cannot stand in for another, so that none is stopped that is needed.
///
/// A replica is impaired if it cannot vote or append, or if it needs records that only other replicas have.
/// Each shard repeats its list while it is not empty, and a healthy cluster sends none.
public final class ImpairmentTracker {
    private struct Report {
        let node: NodeID
        let shard: Int
        let groups: [GroupID]
        let heardAt: Tick
    }

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let output: any ControlPlaneOutput

    /// On the home shard, the latest reports of all shards of all nodes.
    private var reports: [Report] = []

    /// Whether the last check found an impaired replica, or one may have become impaired since.
    private var needsCheck = true
    private var isUrgent = true

    /// Whether the last report was not empty, so that an empty one must end the series.
    private var hasReported = false

    init(_ engine: ReplicationEngine, cluster: ClusterState, output: any ControlPlaneOutput) {
        self.engine = engine
        self.cluster = cluster
        self.output = output
    }

    /// On the home shard, the nodes whose replica of each group is impaired.
    public var nodesByGroup: [GroupID: [NodeID]] {
        var byGroup: [GroupID: [NodeID]] = [:]
        for report in reports {
            for group in report.groups { byGroup[group, default: []].append(report.node) }
        }
        return byGroup
    }

    /// A replica may have become impaired, or have recovered.
    public func noteChange() { (needsCheck, isUrgent) = (true, true) }

    func tick() {
        let tick = engine.context.tick
        let lifetime =
            ControlPlaneLimits.ticksBetweenLagChecks * ControlPlaneLimits.reportsMissedMax
        if !reports.isEmpty { reports.removeAll { $0.heardAt + lifetime < tick } }
        if engine.logThrottle.isExceeded { needsCheck = true }
        guard needsCheck,
            isUrgent || tick.number % UInt64(ControlPlaneLimits.ticksBetweenLagChecks) == 0
        else { return }
        let groups = engine.replicas.filter {
            $0.raft.isDamaged && !$0.isArriving || $0.recordCondition == .damaged
                || engine.logThrottle.isStalled($0)
        }
        .map(\.id)
        // Nothing reaches the peers until they have confirmed this node's disk.
        (needsCheck, isUrgent) = (!groups.isEmpty, !engine.peers.isEnabled)
        guard !groups.isEmpty || hasReported else { return }
        hasReported = !groups.isEmpty
        var note = ByteWriter()
        note.byte(ShardNoteKind.impairedReplicas.rawValue)
        note.integer(UInt16(cluster.shard.number))
        for group in groups { note.integer(group.number) }
        let own = engine.context.node
        if cluster.isHome {
            store(Report(node: own, shard: cluster.shard.number, groups: groups, heardAt: tick))
        } else {
            output.send(.peerInput([.forNode(.note(note.slice))], from: own), to: .home)
        }
        for peer in cluster.peers { engine.peers.send(.note(note.slice), to: peer) }
    }

    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        var reader = ByteReader(note)
        try reader.skip(1)
        let shard = Int(try reader.integer(UInt16.self))
        var groups: [GroupID] = []
        while !reader.isAtEnd { groups.append(GroupID(try reader.integer())) }
        store(Report(node: node, shard: shard, groups: groups, heardAt: engine.context.tick))
    }

    private func store(_ report: Report) {
        reports.removeAll { $0.node == report.node && $0.shard == report.shard }
        if !report.groups.isEmpty { reports.append(report) }
    }
}
