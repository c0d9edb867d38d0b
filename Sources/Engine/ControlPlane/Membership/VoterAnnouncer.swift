internal import MartletBytes
public import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletReplication

/// Tells nodes whose control log is behind which nodes vote now, and where they are.
///
/// A starting node receives no log until a majority of the voters has confirmed its disk (ADR 13). Most of
/// the nodes that it knows may have been replaced since it was admitted or last ran. The control leader
/// therefore announces a committed configuration, which the node uses until its log has one as recent.
///
///     note    kind (1) · index of the configuration (8) · a list of members
public final class VoterAnnouncer {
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
        let index = control.raft.configurationIndex
        if let latest = announced?.index, latest <= index { announced = nil }
        guard control.isLeader, control.raft.isSettled, cluster.commonLevel >= .isolation else {
            return
        }
        for peer in cluster.peers
        where control.raft.heldIndex(of: ReplicaID(peer.number)) ?? index < index {
            let voters = control.raft.configuration.voters.map { NodeID($0.number) }
                .map { cluster.image.member($0) ?? MemberRecord(id: $0, peerURLs: []) }
            var writer = ByteWriter()
            writer.byte(ShardNoteKind.controlVoters.rawValue)
            writer.integer(index.number)
            ControlRecordCodec.encode(voters, into: &writer)
            engine.peers.send(.note(writer.slice), to: peer)
        }
    }

    func receive(_ note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        _ = try reader.byte()
        let index = LogIndex(try reader.integer())
        let voters = try ControlRecordCodec.members(from: &reader)
        guard let own = cluster.controlReplica?.raft.configurationIndex,
            index > max(own, announced?.index ?? .zero)
        else { return }
        announced = (index, voters)
    }
}
