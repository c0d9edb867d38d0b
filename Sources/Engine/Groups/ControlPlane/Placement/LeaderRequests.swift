internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Tells a group's replicas, on any shard or node, that a client needs its leader.
///
/// They then go ahead of the groups that wait in their `ElectionPacer`.
public final class LeaderRequests {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private let leaders: LeaderDirectory
    private let output: any ControlPlaneOutput

    /// The groups that were requested in this election timeout, and whether only as one of many.
    private var recent: [GroupID: Bool] = [:]

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        monitor: PeerMonitor,
        leaders: LeaderDirectory,
        output: any ControlPlaneOutput
    ) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
        self.leaders = leaders
        self.output = output
        engine.pacer.onRequest = { [unowned self] in send($0, isOneOfMany: false) }
    }

    /// Does nothing if the group has a live leader.
    public func request(_ group: GroupID) {
        if needsRequest(group) { send(group, isOneOfMany: false) }
    }

    /// More groups than can elect at once rank below smaller requests, which they would otherwise delay.
    public func request(_ groups: [GroupID]) {
        let needed = groups.filter(needsRequest)
        let areMany = needed.count > engine.context.settings.electionsInFlightMax
        for group in needed { send(group, isOneOfMany: areMany) }
    }

    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        let request = try LeaderRequestNote(decoding: note)
        guard let replica = engine.replicas[request.group] else { return }
        engine.pacer.prioritize(replica, isOneOfMany: request.isOneOfMany)
        guard replica.isLeader, !request.isOneOfMany, node != engine.context.node else { return }
        guard replica.raft.configuration.includes(ReplicaID(node.number)) else {
            return leaders.announce(replica, to: node)
        }
        replica.raft.wake()
        engine.replicas.touch(replica)
    }

    func tick() {
        let interval = UInt64(engine.context.settings.raft.electionTicks)
        if engine.context.tick.number.isMultiple(of: interval) { recent = [:] }
    }

    private func needsRequest(_ group: GroupID) -> Bool {
        guard group > .lastReserved else { return false }
        if let replica = engine.replicas[group] { return replica.isAwaitingTurn }
        // Other shards know nothing of the group's leader.
        guard cluster.isHome || cluster.owner(of: group) == cluster.shard else { return false }
        guard let node = leaders.leader(of: group)?.node else { return true }
        return node != engine.context.node && monitor.isSilent(node)
    }

    private func send(_ group: GroupID, isOneOfMany: Bool) {
        if let wasOneOfMany = recent[group], isOneOfMany || !wasOneOfMany { return }
        recent[group] = isOneOfMany
        let note = PeerItem.note(LeaderRequestNote(group: group, isOneOfMany: isOneOfMany).encoded)
        let (own, owner) = (engine.context.node, cluster.owner(of: group))
        if let replica = engine.replicas[group] {
            engine.pacer.prioritize(replica, isOneOfMany: isOneOfMany)
        } else if owner != cluster.shard {
            output.send(.peerInput([.item(note)], from: own), to: owner)
        }
        for node in cluster.image.replicatedGroup(group)?.holders ?? cluster.image.controlVoters
        where node != own && !monitor.isSilent(node) {
            engine.peers.send(note, to: node)
        }
    }
}
