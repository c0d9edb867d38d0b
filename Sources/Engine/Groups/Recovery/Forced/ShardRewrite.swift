internal import MartletBytes
internal import MartletEnvironment
internal import MartletJournal
internal import MartletModel
internal import MartletRaftCore

/// What a forced recovery changes in one shard's storage.
///
/// A group's changes are in one batch, so a crash leaves it either untouched or finished.
public struct ShardRewrite: Sendable {
    /// The payload bytes after which the next group begins another batch.
    private static let batchBytes = 16 << 20

    /// The terms that are skipped, because lost nodes may have reached later ones.
    ///
    /// Kafka's clients see terms as leader epochs: they ignore metadata with an older one,
    /// and detect a truncated log only if the epoch is new to them.
    static let termGap: UInt64 = 1_000

    /// Groups whose snapshots and segments are deleted before the journal is written.
    private(set) var erased: [GroupID] = []

    /// Those of them that the journal forgets.
    private(set) var dropped: [GroupID] = []

    private(set) var batches: [JournalBatch] = []
    private var lastBatchBytes = 0

    mutating func erase(_ group: GroupID) { erased.append(group) }

    mutating func drop(_ group: GroupID) {
        erase(group)
        dropped.append(group)
    }

    /// Appends a configuration whose only voter is `node`, then `commands`, and commits the whole log.
    mutating func takeOver(
        _ replica: RecoveredReplica,
        by node: NodeID,
        commands: [(kind: CommandKind, body: ByteSlice)]
    ) {
        let (group, snapshot) = (replica.id, replica.restored.snapshot)
        let term = Term(
            max(replica.restored.hardState.term, replica.lastTerm).number + Self.termGap
        )
        let configuration = GroupConfiguration(voters: [ReplicaID(node.number)])
        var payloads = [(Entry.Kind.configuration, configuration.encoded)]
        for (kind, body) in commands {
            let header = CommandHeader(kind: kind, origin: NodeID(0), sequence: 0, time: .zero)
            payloads.append((.command, body.withUnsafeBytes(header.payload)))
        }
        let added = payloads.enumerated().map {
            Entry(index: replica.lastIndex + ($0 + 1), term: term, kind: $1.0, payload: $1.1)
        }
        // A cut at the snapshot is the one that every kind of damage allows; the log is written again.
        let entries = replica.isDamaged ? replica.restored.entries + added : added
        if batches.isEmpty || lastBatchBytes >= Self.batchBytes {
            batches.append(JournalBatch())
            lastBatchBytes = 0
        }
        var batch = batches.removeLast()
        let commit = replica.lastIndex + added.count
        let state = JournalState(term: term, votedFor: 0, commitIndex: commit)
        batch.states.append(JournalGroupState(group: group, state: state))
        // The snapshot may be newer than the journal's mark, as when a replica is opened.
        if snapshot.index > .zero {
            batch.marks.append(
                JournalMark(
                    group: group,
                    index: snapshot.index,
                    term: snapshot.term,
                    replacesLog: replica.restored.entries.isEmpty
                )
            )
        }
        if replica.isDamaged {
            batch.cuts.append(JournalCut(group: group, index: snapshot.index, term: snapshot.term))
            batch.standings.append(JournalStanding(group: group, isWhole: true))
        }
        for entry in entries {
            batch.entries.append(
                JournalEntry(
                    group: group,
                    index: entry.index,
                    term: entry.term,
                    kind: entry.kind.rawValue,
                    payload: entry.payload
                )
            )
            lastBatchBytes += entry.payload.count
        }
        batches.append(batch)
    }
}

extension SnapshotThread {
    /// Deletes the files of the erased groups.
    public func apply(_ rewrite: ShardRewrite) throws(ForcedRecoveryError) {
        for group in rewrite.erased { try checkSuccess(of: run(.drop(group))) }
    }
}

extension JournalThread {
    /// Writes and syncs the rewrite; its files must be deleted first.
    public func apply(_ rewrite: ShardRewrite) throws(ForcedRecoveryError) {
        if !rewrite.dropped.isEmpty {
            try checkSuccess(of: run(.drop(rewrite.dropped.map { DroppedGroup($0) })))
        }
        for batch in rewrite.batches { try checkSuccess(of: run(.append(batch))) }
    }
}

private func checkSuccess(of completion: StorageCompletion?) throws(ForcedRecoveryError) {
    switch completion {
    case .appended, .groupsDropped, .snapshotsDropped: return
    case .failed(let reason): throw .writeFailed(reason)
    case _: throw .writeFailed("the disk is full")
    }
}
