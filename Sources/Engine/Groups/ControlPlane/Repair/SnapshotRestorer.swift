internal import MartletController
internal import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage

/// Asks peers for a snapshot on behalf of replicas that have lost their own, and answers such requests.
///
/// Any replica will do, so a restoration needs neither a leader nor a quorum (docs/design/groups.md).
final class SnapshotRestorer {
    private let engine: ReplicationEngine
    private let cluster: ClusterState
    private let monitor: PeerMonitor

    init(_ engine: ReplicationEngine, cluster: ClusterState, monitor: PeerMonitor) {
        self.engine = engine
        self.cluster = cluster
        self.monitor = monitor
    }

    /// Asks the next peer once the last one has sent nothing for a while.
    func tick(_ replica: Replica) {
        guard var restoration = replica.restoration, engine.peers.isEnabled,
            !replica.snapshots.isWriting
        else { return }
        let (tick, settings) = (engine.context.tick, engine.context.settings)
        let timeout =
            replica.snapshots.isReceiving
            ? settings.snapshotStallTicks : settings.raft.electionTicks
        if let request = restoration.request, tick < request.at + timeout { return }
        let holders = replica.placement.replicas.map { $0 + replica.placement.leaving }
        let peers = (holders ?? cluster.peers).filter { $0 != engine.context.node }.sorted()
        let live = peers.filter { !monitor.isSilent($0) }
        let last = restoration.request?.source ?? engine.context.node
        guard let source = live.first(where: { $0 > last }) ?? live.first else { return }
        restoration.request = (source, tick)
        replica.restoration = restoration
        var note = GroupMessage.snapshotRequest.writer(for: replica.id)
        note.integer(restoration.metadata.index.number)
        note.integer(restoration.metadata.term.number)
        engine.peers.send(.note(note.slice), to: source)
    }

    func receive(_ note: ByteSlice, from node: NodeID) throws(DecodeError) {
        var reader = ByteReader(note)
        let group = try GroupMessage.snapshotRequest.group(from: &reader)
        let (index, term) = (LogIndex(try reader.integer()), Term(try reader.integer()))
        guard let replica = engine.replicas[group] else { return }
        let metadata = SnapshotMetadata(index: index, term: term, configuration: .unknown)
        engine.snapshotSender.replace(metadata, on: node, from: replica)
    }
}
