public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Tracks which peers are alive and how full their disks are, and wakes the groups that a change affects.
///
/// The home shard sends the node's heartbeats. Every shard receives those of the peers, which stand in for
/// the Raft heartbeats of quiescent groups.
public final class PeerMonitor {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let disks: DiskVerifier
    private var liveness: PeerLiveness
    private var diskPressure = PeerDiskPressure()

    /// The last tick at which the node was seen to have an awake group.
    private var busyAt = Tick.zero

    init(_ engine: ReplicationEngine, cluster: ClusterState, disks: DiskVerifier) {
        self.engine = engine
        self.cluster = cluster
        self.disks = disks
        liveness = PeerLiveness(cluster.peers)
    }

    /// Whether a node has sent no heartbeat for an election timeout, or is not a peer.
    public func isSilent(_ node: NodeID) -> Bool { liveness.isSilent(node) }

    /// Whether another node has sent no heartbeat for several election timeouts, or is not a peer.
    public func isDown(_ node: NodeID) -> Bool {
        let election = engine.context.settings.raft.electionTicks
        let ticks = min(
            election * ControlPlaneLimits.electionTimeoutsUntilDown,
            election + ControlPlaneLimits.ticksFromSilentToDownMax
        )
        return node != engine.context.node
            && liveness.isSilent(node, at: engine.context.tick, for: ticks)
    }

    /// Whether a peer has been down for the cluster's dead node timeout.
    func isDead(_ node: NodeID) -> Bool {
        guard isDown(node) else { return false }
        let tickMilliseconds = max(1, Int(engine.context.settings.tickNanoseconds / 1_000_000))
        let timeout = BalancerSettings(cluster.image).deadNodeTimeoutMilliseconds
        return liveness.silentTicks(of: node, at: engine.context.tick) >= timeout / tickMilliseconds
    }

    /// The members that are down, sorted by ID.
    public var downMembers: [NodeID] { cluster.image.members.map(\.id).filter(isDown) }

    /// Whether a majority of the voters is up; if not, this node may be the one that is cut off.
    public var reachesMajority: Bool {
        let voters = cluster.image.controlVoters
        return voters.count { !isDown($0) } > voters.count / 2
    }

    /// Whether this shard's ticks are late while another node's heartbeats are on time.
    ///
    /// When all nodes share the same busy cores, another leader would be no better.
    public var isStarved: Bool {
        engine.lateTicks >= ControlPlaneLimits.lateTicksMax && liveness.isOutpaced
    }

    public var hasPeerUnderDiskPressure: Bool { !diskPressure.isEmpty }

    public func diskPressure(of node: NodeID) -> DiskPressure { diskPressure[node] }

    /// The bytes that a peer must free to end its disk pressure; zero if it has not told.
    public func diskShortage(of node: NodeID) -> Int { diskPressure.shortage(of: node) }

    /// What a node has reported; for this one, what it has last announced.
    public func stateSpace(of node: NodeID) -> StateSpace {
        node == engine.context.node ? diskPressure.sentSpace : diskPressure.space(of: node)
    }

    /// Tells the peers of this node's disk pressure, if it has changed or a reminder is due.
    public func announce(_ pressure: DiskPressure, shortage: Int, space: StateSpace) {
        let tick = engine.context.tick
        guard let note = diskPressure.report(pressure, shortage: shortage, space: space, at: tick)
        else { return }
        for peer in cluster.peers { engine.peers.send(.note(note), to: peer) }
    }

    /// Whether the node has been up without a break for long enough to lead.
    func isSteady(_ node: NodeID) -> Bool {
        liveness.isSteady(node, at: engine.context.tick, for: ControlPlaneLimits.ticksUntilSteady)
    }

    /// The members' liveness and disk space, without this node's own disk or any sizes.
    ///
    /// A node that has not been heard since this one started is not taken to be up.
    public var observations: ClusterObservations {
        let (context, image) = (engine.context, cluster.image)
        let others = image.members.map(\.id).filter { $0 != context.node }
        return ClusterObservations(
            down: others.filter {
                !liveness.isSteady($0, at: context.tick, for: ControlPlaneLimits.ticksUntilUp)
            },
            dead: others.filter(isDead),
            full: others.filter { diskPressure[$0] != .normal }
        )
    }

    func peersChanged() { liveness.follow(cluster.peers, at: engine.context.tick) }

    func noteBusy() { busyAt = engine.context.tick }

    func receive(diskPressure note: ByteSlice, from node: NodeID) {
        diskPressure.receive(note, from: node, at: engine.context.tick)
    }

    /// Returns true if the node has restarted or is back after a silence.
    func receiveHeartbeat(from node: NodeID, boots: UInt64) -> Bool {
        switch liveness.heard(node, boots: boots, at: engine.context.tick) {
        case .none: return false
        case .hasRestarted: engine.pacer.didLose(node, hasRestarted: true)
        case .isBack: engine.pacer.didRegain(node)
        }
        return true
    }

    func tick() {
        let tick = engine.context.tick
        liveness.countTick(isLate: engine.lateTicks > 0)
        if engine.replicas.hasAwake { noteBusy() }
        if cluster.isHome, tick.number % UInt64(heartbeatTicks) == 0 {
            for peer in cluster.peers { disks.sendHeartbeat(to: peer) }
        }
        let timeout = engine.context.settings.raft.electionTicks
        for node in liveness.fallenSilent(at: tick, after: timeout) {
            engine.pacer.didLose(node, hasRestarted: false)
        }
        diskPressure.expire(at: tick)
        guard tick.number % ControlPlaneLimits.ticksBetweenMemberChecks == 0,
            cluster.controlReplica?.isLeader == true
        else { return }
        for peer in cluster.peers where isSilent(peer) { disks.replicateWatermarks(of: peer) }
    }

    /// One tick, or more once all groups have been quiescent for an election timeout.
    ///
    /// A starved leader recognizes itself by the rate of other nodes' heartbeats. That is why a light load
    /// keeps the full rate, and why the configured heartbeat interval, which may differ by node, has no part.
    private var heartbeatTicks: Int {
        let election = engine.context.settings.raft.electionTicks
        guard engine.context.tick > busyAt + election else { return 1 }
        return max(
            1,
            min(
                election / ControlPlaneLimits.idleHeartbeatsPerTimeout,
                ControlPlaneLimits.idleHeartbeatTicksMax
            )
        )
    }
}
