public import MartletModel
public import MartletRaftCore

/// A replica's term, vote and entries, when the snapshot in front of its log is lost.
///
/// A snapshot holds only committed state, so that of any replica can take its place (docs/design/groups.md).
public struct IntactLog: Sendable {
    /// The lost snapshot, as the journal records it; its configuration is unknown.
    public let snapshot: SnapshotMetadata
    public let entries: [Entry]
    public let hardState: HardState

    /// `entries` must follow `snapshot` without a gap.
    public init(snapshot: SnapshotMetadata, entries: [Entry], hardState: HardState) {
        self.snapshot = snapshot
        self.entries = entries
        self.hardState = hardState
    }

    /// The replica as a restart would find it with a snapshot at `metadata`, which must not be older.
    ///
    /// The later entries are kept only if the log agrees with the snapshot (Raft thesis, section 5.1).
    func continued(from metadata: SnapshotMetadata) -> RestoredReplica {
        precondition(
            metadata.index >= snapshot.index,
            "the log does not reach back to \(metadata.index)"
        )
        let covered = entries.prefix { $0.index <= metadata.index }
        let isAgreed = (covered.last?.term ?? snapshot.term) == metadata.term
        let kept = isAgreed ? Array(entries.dropFirst(covered.count)) : []
        return RestoredReplica(hardState: hardState, snapshot: metadata, entries: kept)
    }
}

/// A replica's wait for a snapshot in place of the one that it lost.
public struct SnapshotRestoration {
    let log: IntactLog

    /// The peer that was asked last, and when; chunks from any other are ignored.
    public var request: (source: NodeID, at: Tick)?

    /// The snapshot that was lost.
    public var metadata: SnapshotMetadata { log.snapshot }
}

extension Replica {
    /// Nil unless the replica `isRestoring`.
    public var restoration: SnapshotRestoration? {
        get { repair.restoration }
        set {
            precondition(isRestoring == (newValue != nil), "only recovery begins a restoration")
            repair.restoration = newValue
        }
    }
}
