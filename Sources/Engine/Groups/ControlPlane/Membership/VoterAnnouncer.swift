public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Tells nodes whose control log is behind which nodes vote now, and where they are.
///
/// A starting node receives no log until a majority of the voters has confirmed its disk
/// (docs/design/membership.md). Most of the nodes that it knows may have been replaced since it was admitted
/// or last ran. The control leader therefore announces a committed configuration, which the node uses until its log has one as recent.
/// Followers do so too, because a node rejects the connections of a leader that it has never heard of.
///
///     note    kind (1) · index of the configuration (8) · a list of members
public final class VoterAnnouncer {
    private static let reminderTicks = 10 * ControlPlaneLimits.ticksBetweenMemberChecks

    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let census: MemberCensus

    /// The latest announcement that is ahead of this node's log.
    private var announced: (index: LogIndex, voters: [MemberRecord])? {
        didSet {
            cluster.local.announcedVoters = announced?.voters.map(\.id) ?? []
            census.invalidate()
        }
    }

    init(_ engine: ReplicationEngine, cluster: ClusterState, census: MemberCensus) {
        self.engine = engine
        self.cluster = cluster
        self.census = census
    }

    /// On the home shard, an announced voter, which this node's metadata may not have yet.
    public func voter(_ node: NodeID) -> MemberRecord? {
        announced?.voters.first { $0.id == node }
    }

    /// Called periodically on the home shard.
    func announce() {
        guard let control = cluster.controlReplica else { return }
        if let latest = announced?.index, !isAheadOfLog(latest) { announced = nil }
        let index = control.raft.configurationIndex
        guard index > .zero, control.raft.isSettled,
            case let peers = audience(of: control), !peers.isEmpty
        else { return }
        let voters = control.raft.configuration.voters.map { NodeID($0.number) }
            .map { cluster.image.member($0) ?? MemberRecord(id: $0, peerURLs: []) }
        // A follower's metadata may lag behind its log.
        guard control.isLeader || voters.allSatisfy({ !$0.peerURLs.isEmpty }) else { return }
        var writer = ByteWriter()
        writer.byte(ShardNoteKind.controlVoters.rawValue)
        writer.integer(index.number)
        MetadataLayouts.members.write(voters, &writer)
        let note = writer.slice
        for peer in peers { engine.peers.send(.note(note), to: peer) }
    }

    /// Only the leader knows who is behind, so a follower tells everyone, but less often.
    private func audience(of control: Replica) -> [NodeID] {
        guard control.isLeader else {
            return engine.context.tick.number % Self.reminderTicks == 0 ? cluster.peers : []
        }
        let index = control.raft.configurationIndex
        return cluster.peers.filter {
            control.raft.heldIndex(of: ReplicaID($0.number)) ?? index < index
        }
    }

    /// The sender's index may be that of a snapshot, and so later than the configuration's entry.
    private func isAheadOfLog(_ index: LogIndex) -> Bool {
        guard let control = cluster.controlReplica else { return false }
        return index > max(control.raft.configurationIndex, control.raft.commitIndex)
    }

    func receive(_ note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        _ = try reader.byte()
        let index = LogIndex(try reader.integer())
        let voters = try MetadataLayouts.members.read(&reader)
        guard isAheadOfLog(index), index > announced?.index ?? .zero else { return }
        announced = (index, voters)
    }
}
