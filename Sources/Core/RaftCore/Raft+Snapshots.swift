public import MartletModel

extension Raft {
    /// Reports a durable local snapshot and compacts the log, keeping `catchUpEntries` before it.
    ///
    /// Its index must not exceed `appliedIndex`. It is ignored unless it is newer than `snapshot`.
    public mutating func snapshotTaken(_ metadata: SnapshotMetadata) {
        guard metadata.index > snapshot.index else { return }
        precondition(
            metadata.index <= appliedIndex,
            "a snapshot at \(metadata.index) is not applied yet"
        )
        snapshot = metadata
        // Entries that are not yet durable must stay until their write completes.
        let newest = min(metadata.index, log.durableIndex)
        guard newest.number > UInt64(settings.catchUpEntries) else { return }
        requestCompaction(through: LogIndex(newest.number - UInt64(settings.catchUpEntries)))
    }

    /// Compacts the entries that the snapshot covers, keeping at most `byteCount` bytes of them.
    ///
    /// Up to twice as much is kept if an active follower needs it. This suits state machines with
    /// incremental snapshot transfer. `retainLog` can keep more.
    public mutating func compactLog(keeping byteCount: Int) {
        let newest = min(snapshot.index, log.durableIndex)
        guard newest > log.baseIndex else { return }
        var index = log.index(before: newest, weighing: byteCount)
        if let needed = leadership?.lowestActiveMatchIndex, needed < index {
            index = max(needed, log.index(before: newest, weighing: 2 * byteCount))
        }
        requestCompaction(through: index)
    }

    /// Returns the entries after the snapshot if all are durable and fit `byteCount`; otherwise
    /// none.
    public func durableTail(upTo byteCount: Int) -> [Entry] {
        let first = snapshot.index.next
        guard log.durableIndex == log.lastIndex, first <= log.lastIndex,
            log.weight(from: first, through: log.lastIndex) <= byteCount
        else { return [] }
        return log.entries(from: first, through: log.lastIndex)
    }

    /// Handles a snapshot offer, acknowledging it immediately if it is already committed here.
    ///
    /// Otherwise the host receives the snapshot and calls `snapshotReceived`.
    mutating func expectSnapshot(_ metadata: SnapshotMetadata, from leader: ReplicaID) {
        guard follow(leader), metadata.index <= commitIndex else { return }
        acknowledge(commitIndex, to: leader)
    }

    /// Reports that the host has made a leader's snapshot durable and restored the state machine.
    ///
    /// A snapshot holds committed state, so it is valid even if `term` is stale. Entries after it
    /// are kept only if the log matches at its index, and the host's journal must apply the
    /// same rule (thesis §5.1).
    public mutating func snapshotReceived(
        _ metadata: SnapshotMetadata,
        from leader: ReplicaID,
        term: Term
    ) {
        guard metadata.isPlausible(in: term) else { return }
        if term > state.term { enter(term) }
        if metadata.index > commitIndex { restore(metadata) }
        finishRepair()
        guard term == state.term, follow(leader) else { return }
        acknowledge(commitIndex, to: leader)
    }

    /// Reports that the host has installed a durable snapshot in place of applying committed entries.
    ///
    /// Its sender need not lead, so the term and the role stay as they are.
    public mutating func skipCommitted(to metadata: SnapshotMetadata) {
        precondition(
            appliedIndex < metadata.index && metadata.index <= commitIndex,
            "entry \(metadata.index) must be committed and not applied"
        )
        log.compact(to: metadata.index)
        configurations.forget(before: metadata.index)
        snapshot = metadata
        deliveredIndex = metadata.index
        appliedIndex = metadata.index
        finishRepair()
    }

    private mutating func restore(_ metadata: SnapshotMetadata) {
        // A leader has all committed entries, so this transfer started before it was elected.
        if leadership != nil { becomeFollower(of: nil) }
        if log.term(at: metadata.index) == metadata.term {
            log.compact(to: metadata.index)
            configurations.forget(before: metadata.index)
        } else {
            log.reset(toIndex: metadata.index, term: metadata.term)
            configurations.reset(to: metadata)
        }
        snapshot = metadata
        useLatestConfiguration()
        commitIndex = metadata.index
        deliveredIndex = metadata.index
        appliedIndex = metadata.index
    }

    /// Reports that the leader's host has finished or aborted streaming a snapshot to `replica`.
    public mutating func snapshotSent(to replica: ReplicaID, delivered isDelivered: Bool) {
        leadership?.update(replica) { $0.snapshotEnded(isDelivered: isDelivered) }
    }
}
