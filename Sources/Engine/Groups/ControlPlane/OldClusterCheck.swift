internal import MartletController
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Finds out whether the cluster is below the previous release's level, or only this node's metadata is.
///
/// The handshake does not tell a peer's level, so the node catches up with the control group before it
/// refuses anyone. It runs on the home shard.
final class OldClusterCheck {
    /// When the cluster was first found to be too old; nil unless it is.
    private(set) var foundAt: Tick?

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor
    private var confirmedAt: Tick = .zero
    private var appliedIndex: LogIndex = .zero
    private var stalledTicks: Int = 0

    init(_ engine: ReplicationEngine, cluster: ClusterState, monitor: PeerMonitor) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
    }

    func tick() {
        guard cluster.awaitsUpgrade else {
            (foundAt, stalledTicks) = (nil, 0)
            cluster.local.oldCluster = .unconfirmed
            return
        }
        let tick: Tick = engine.context.tick
        countStall()
        // Releases before 0.2 may not understand the read that proves this node current.
        if cluster.readiness == .current || stalledTicks >= ControlPlaneLimits.ticksOfLevelCheck {
            confirmedAt = tick
            foundAt = foundAt ?? tick
        }
        guard foundAt != nil else { return }
        cluster.local.oldCluster = shouldRefuse(at: tick) ? .refused : .followed
    }

    /// A node that has not registered may have been given a vote, which it keeps until it has left.
    ///
    /// One that is registered at the previous release's level does not hold the others back, so it checks again.
    private func shouldRefuse(at tick: Tick) -> Bool {
        guard let own: FeatureLevel = cluster.image.node(engine.context.node)?.level else {
            return false
        }
        return own < .previousRelease || tick <= confirmedAt + ControlPlaneLimits.ticksOfLevelCheck
    }

    /// Counts the ticks in which a majority was heard, and the metadata did not advance.
    private func countStall() {
        let voters: [NodeID] = cluster.image.controlVoters
        let heard: Int = voters.count { $0 == engine.context.node || !monitor.isSilent($0) }
        let hasAdvanced: Bool =
            exchange(&appliedIndex, with: cluster.appliedIndex) != cluster.appliedIndex
            || cluster.controlReplica?.snapshots.isReceiving == true
        stalledTicks = hasAdvanced || heard <= voters.count / 2 ? 0 : stalledTicks + 1
    }
}

/// How a node treats a cluster that its metadata shows below the previous release's level.
enum OldClusterState: Sendable, Equatable {
    /// The metadata may be stale.
    case unconfirmed

    /// The cluster was too old, and its nodes are accepted as peers for now.
    case followed
    case refused
}
