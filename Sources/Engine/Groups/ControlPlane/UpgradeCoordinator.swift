public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Holds this node's registered feature level during a rolling upgrade, and finalizes the upgrade.
///
/// A node that holds keeps registering the level it had, so the cluster's level stays and older versions
/// can return. The hold is not replicated, because those versions could not apply such a record. Once a
/// node has registered a higher level, that is the level it holds. It runs on the home shard.
///
/// A cluster below the previous release's level has no way back, so nothing is held there.
public final class UpgradeCoordinator {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let requests: ControlRequests
    private let monitor: PeerMonitor
    private let ownLevel: FeatureLevel
    private let oldCluster: OldClusterCheck

    /// Whether the node was started with `--hold-feature-level`, and no finalization has reached it.
    public var isHolding = false

    /// What the nodes say they support while the cluster's level is lower.
    private var announced: [NodeID: (level: FeatureLevel, at: Tick)] = [:]

    /// The tick until which this node repeats a finalization.
    private var finalizingUntil: Tick?

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        requests: ControlRequests,
        monitor: PeerMonitor,
        level: FeatureLevel
    ) {
        self.engine = engine
        self.cluster = cluster
        self.requests = requests
        self.monitor = monitor
        ownLevel = level
        oldCluster = OldClusterCheck(engine, cluster: cluster, monitor: monitor)
    }

    /// The level that this node is to register; nil while it cannot know which level to hold.
    public var levelToRegister: FeatureLevel? {
        guard !cluster.awaitsUpgrade else {
            // A registered node keeps its level while an earlier release leads, so that it can be rolled back.
            let mayRegister = leaderLevel == ownLevel || !cluster.local.isRegistered
            return cluster.isTooOld && mayRegister ? ownLevel : nil
        }
        guard isHolding else { return ownLevel }
        guard cluster.knowsAllNodes, !cluster.isReplaying else { return nil }
        let image = cluster.image
        let held = image.node(engine.context.node)?.level ?? image.level ?? ownLevel
        return min(max(held, .previousRelease), ownLevel)
    }

    /// The highest level that a node's version supports; nil if the node has never started.
    public func supportedLevel(of node: NodeID) -> FeatureLevel? {
        guard node != engine.context.node else { return ownLevel }
        if let note = announced[node], isRecent(note.at) { return note.level }
        return cluster.image.node(node)?.level
    }

    /// Has every node register this version's level, unless some prevent that.
    ///
    /// Returns the members that hold a lower level and are down or run an older version.
    public func finalize() -> [NodeID] {
        let blocking = lowerNodes.filter {
            monitor.isDown($0) || supportedLevel(of: $0) ?? .first < ownLevel
        }
        guard blocking.isEmpty else { return blocking }
        isHolding = false
        finalizingUntil = engine.context.requestDeadline
        for node in lowerNodes { askToFinalize(node) }
        return []
    }

    /// Proposes the removal of this node if an earlier release leads a cluster that is too old for it.
    ///
    /// Returns whether it did. The leader has had time to announce its version by then.
    public func leaveIfTooOld() -> Bool {
        guard let foundAt = oldCluster.foundAt, !isRecent(foundAt), let level = leaderLevel,
            level < ownLevel, cluster.image.member(engine.context.node) != nil
        else { return false }
        requests.propose(.memberRemoved(engine.context.node))
        return true
    }

    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        guard note.count >= 2 else { throw .malformed("a level note without a level") }
        let level = FeatureLevel(note[1])
        if ShardNoteKind(of: note) == .supportedLevel {
            guard cluster.image.member(node) != nil else { return }
            announced[node] = (level, engine.context.tick)
        } else if level == ownLevel {
            isHolding = false
        }
    }

    func tick() {
        oldCluster.tick()
        let tick = engine.context.tick
        guard tick.number % UInt64(ControlPlaneLimits.ticksBetweenStatusNotes) == 0 else { return }
        announceLevel()
        if cluster.awaitsUpgrade { return raiseAbsentMembers() }
        guard let end = finalizingUntil, tick <= end else { return }
        for node in lowerNodes { askToFinalize(node) }
    }

    /// The highest level that the control leader's version supports, as far as it is known.
    private var leaderLevel: FeatureLevel? {
        cluster.controlReplica?.raft.leader.flatMap { supportedLevel(of: NodeID($0.number)) }
    }

    /// During an upgrade, tells the peers this version's level.
    private func announceLevel() {
        guard let level = cluster.image.level, level < ownLevel else { return }
        let note: [UInt8] = [ShardNoteKind.supportedLevel.rawValue, ownLevel.number]
        for peer in cluster.peers { engine.peers.send(.note(ByteSlice(note)), to: peer) }
    }

    private func isRecent(_ tick: Tick) -> Bool {
        let lifetime =
            ControlPlaneLimits.ticksBetweenStatusNotes * ControlPlaneLimits.reportsMissedMax
        return engine.context.tick <= tick + lifetime
    }

    /// On the control leader, registers this version's level for the members that missed a full-stop upgrade.
    ///
    /// They can return only with this release, because the others refuse earlier ones. The oldest go last, so
    /// that the cluster does not pass through the previous release's level, at which it would accept them.
    private func raiseAbsentMembers() {
        guard let control = cluster.controlReplica, control.isLeader, control.raft.isSettled,
            monitor.reachesMajority, case let absent = lowerNodes, absent.allSatisfy(monitor.isDown)
        else { return }
        let records = absent.compactMap(cluster.image.node)
        for var record in records.sorted(by: { ($0.level, $0.id) > ($1.level, $1.id) }) {
            record.level = ownLevel
            requests.propose(.nodeRegistered(record))
        }
    }

    private var lowerNodes: [NodeID] {
        cluster.image.nodes.filter { $0.level < ownLevel }.map(\.id)
    }

    private func askToFinalize(_ node: NodeID) {
        let note: [UInt8] = [ShardNoteKind.finalizeLevel.rawValue, ownLevel.number]
        engine.peers.send(.note(ByteSlice(note)), to: node)
    }
}
