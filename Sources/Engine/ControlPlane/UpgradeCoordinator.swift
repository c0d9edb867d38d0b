internal import MartletBytes
public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletReplication

/// Holds this node's registered feature level during a rolling upgrade, and finalizes the upgrade.
///
/// A node that holds keeps registering the level it had, so the cluster's level stays and older versions
/// can return. The hold is not replicated, because those versions could not apply such a record. Once a
/// node has registered a higher level, that is the level it holds. It runs on the home shard.
public final class UpgradeCoordinator {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private let ownLevel: FeatureLevel

    /// Whether the node was started with `--hold-feature-level`, and no finalization has reached it.
    public var isHolding = false

    /// What the nodes that hold a lower level say they support.
    private var announced: [NodeID: (level: FeatureLevel, at: Tick)] = [:]

    /// The tick until which this node repeats a finalization.
    private var finalizingUntil: Tick?

    init(
        _ engine: ReplicationEngine,
        cluster: ClusterState,
        monitor: PeerMonitor,
        level: FeatureLevel
    ) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
        ownLevel = level
    }

    /// The level that this node is to register; nil while it cannot know which level to hold.
    public var levelToRegister: FeatureLevel? {
        guard isHolding else { return ownLevel }
        guard cluster.knowsAllNodes, !cluster.isReplaying else { return nil }
        let image = cluster.image
        return min(image.node(engine.context.node)?.level ?? image.level ?? ownLevel, ownLevel)
    }

    /// The highest level that a node's version supports; nil if the node has never started.
    public func supportedLevel(of node: NodeID) -> FeatureLevel? {
        guard node != engine.context.node else { return ownLevel }
        let lifetime = Limits.ticksBetweenStatusNotes * Limits.reportsMissedMax
        if let note = announced[node], engine.context.tick <= note.at + lifetime {
            return note.level
        }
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
        for node in lowerNodes { send(.finalizeLevel, to: node) }
        return []
    }

    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        guard note.count >= 2 else { throw .malformed("a level note without a level") }
        let level = FeatureLevel(note[1])
        if ShardNoteKind(of: note) == .supportedLevel {
            if cluster.image.member(node) != nil { announced[node] = (level, engine.context.tick) }
        } else if level == ownLevel {
            isHolding = false
        }
    }

    func tick() {
        let tick = engine.context.tick
        guard tick.number % UInt64(Limits.ticksBetweenStatusNotes) == 0 else { return }
        if isHolding, lowerNodes.contains(engine.context.node) {
            for peer in cluster.peers { send(.supportedLevel, to: peer) }
        }
        guard let end = finalizingUntil, tick <= end else { return }
        for node in lowerNodes { send(.finalizeLevel, to: node) }
    }

    private var lowerNodes: [NodeID] {
        cluster.image.nodes.filter { $0.level < ownLevel }.map(\.id)
    }

    private func send(_ kind: ShardNoteKind, to node: NodeID) {
        engine.peers.send(.note(ByteSlice([kind.rawValue, ownLevel.number])), to: node)
    }
}
