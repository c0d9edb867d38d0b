internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Raises the revision of a keyspace that `snapshot restore` has written, before its first write
/// (docs/design/backups.md).
///
/// Each node is restored separately, so only a leader can choose the revision for all of them.
struct RestoredRevision {
    private var proposedTerm: Term?

    /// Appends the command once per term, past the queue of proposals so that none precedes it.
    mutating func raise(_ revision: Revision, in replica: Replica, _ service: KeyspaceService) {
        guard replica.isLeader, proposedTerm != replica.raft.term else { return }
        let now = service.wallClock?.milliseconds ?? 0
        let floor = IdentifierClock.next(after: revision.number, at: now)
        let request = ImportKeyspaceRequest(mirror: MirrorUpdate(revisionFloor: floor))
        let header = CommandHeader(
            kind: .replaceKeyspace,
            origin: NodeID(0),
            sequence: 0,
            time: replica.timestamp(at: service.engine.context.now)
        )
        let payload = request.encoded.withUnsafeBytes { header.payload($0) }
        if case .accepted = replica.raft.propose(payload, kind: .command) {
            proposedTerm = replica.raft.term
        }
    }
}
