internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore

/// Decides where a keyspace is served; it must be used on the shard that owns the keyspace's group.
struct KeyspaceLocator {
    /// How suitable a holder is for new calls, best first.
    enum Rank: Comparable {
        case established

        /// It refuses calls until it has caught up.
        case arriving

        /// It will hand over its calls when the move removes it.
        case departing
        case unreachable
    }

    private let context: ShardContext
    private var shard: Shard { context.shard }

    init(_ context: ShardContext) { self.context = context }

    /// Whether the keyspace exists and is on a subset of the members.
    func isPlaced(_ group: GroupID) -> Bool { placement(of: group) != nil }

    /// Whether this node has a replica that may serve calls.
    ///
    /// An incomplete replica may not: it lacks keys, and does not know yet that it has users.
    func hasUsableReplica(of group: GroupID) -> Bool {
        guard let replica = shard.engine.replicas[group], shard.keyspace(group) != nil else {
            return false
        }
        return isUsable(replica)
    }

    /// Whether a new call goes to another node.
    ///
    /// A departing replica takes no new calls if another can, so that few have to be handed over.
    func shouldForward(_ group: GroupID) -> Bool {
        guard let replica = shard.engine.replicas[group] else { return isPlaced(group) }
        guard isUsable(replica) else { return true }
        if replica.placement.replicas != nil, shard.engine.readiness.isFarBehind(replica) {
            return true
        }
        guard replica.placement.leaving.contains(shard.node) else { return false }
        return placement(of: group).map { placement in
            placement.replicas.contains { rank(of: $0, in: placement) == .established }
        } ?? false
    }

    /// Whether a placed keyspace without a leader is merely changing it, because all its holders are up.
    func expectsLeader(of group: GroupID) -> Bool {
        guard let placement = placement(of: group), !shard.isHalted(group) else { return false }
        return placement.holders.allSatisfy {
            $0 == shard.node || rank(of: $0, in: placement) != .unreachable
        }
    }

    /// The other nodes that have the keyspace, best first; among equals, the leader saves a hop.
    func holders(of group: GroupID) -> [NodeID] {
        guard let placement = placement(of: group) else { return [] }
        let leader = shard.leader(of: group)?.node
        return placement.holders.filter { $0 != shard.node }
            .map { (rank(of: $0, in: placement), $0 == leader ? 0 : 1, $0) }
            .sorted { $0 < $1 }
            .map(\.2)
    }

    func rank(of node: NodeID, for group: GroupID) -> Rank {
        placement(of: group).map { rank(of: node, in: $0) } ?? .departing
    }

    private func placement(of group: GroupID) -> ReplicatedGroup? {
        shard.metadata?.keyspace(of: group)?.placed
    }

    private func rank(of node: NodeID, in placement: ReplicatedGroup) -> Rank {
        if shard.controlPlane.monitor.isSilent(node) || !context.isConnected(to: node) {
            return .unreachable
        }
        guard placement.replicas.contains(node) else { return .departing }
        return placement.establishedReplicas.contains(node) ? .established : .arriving
    }

    private func isUsable(_ replica: Replica) -> Bool {
        if replica.isLeaving || replica.isArriving { return false }
        guard replica.placement.replicas != nil else { return true }
        // A halted replica has no leader to forward to, and its error says how to recover.
        if replica.raft.isDamaged { return shard.isHalted(replica.id) }
        return replica.placement.move == nil
            || replica.raft.configuration.voters.contains(ReplicaID(shard.node.number))
    }
}
