public import MartletModel

extension Raft {
    /// Whether `takeReady` may return work; false positives are possible, false negatives are not.
    public var hasReady: Bool {
        !outbox.isEmpty || (log.hasUnwritten && !isBatching) || !state.isWritten
            || (deliveredIndex < deliverableIndex && !isApplyPaused)
            || !readable.isEmpty || !droppedReads.isEmpty || (leadership?.hasWork ?? false)
    }

    /// Whether some committed entries have not yet been returned in `Ready.committed`.
    public var hasBacklog: Bool { deliveredIndex < commitIndex }

    /// Returns the pending work, which the host must perform in the order that `Ready` documents.
    public mutating func takeReady() -> Ready {
        if !state.isWritten || outbox.hasDeferred || successor != nil { isBatching = false }
        leadership?.beginReadRound(at: commitIndex, by: quorum, into: &readable)
        var ready = Ready()
        var broadcast = Broadcast(
            source: replica,
            term: state.term,
            commitIndex: commitIndex,
            settings: settings,
            messages: outbox.takeImmediate()
        )
        leadership?.emit(from: log, snapshot: snapshot, into: &broadcast)
        swap(&ready.messages, &broadcast.messages)
        if isStateDurable { outbox.release(upTo: log.durableIndex, into: &ready.messages) }
        if !isBatching { ready.persist = makePersist(broadcast.unwritten(of: log)) }
        ready.committed = deliverCommitted()
        swap(&ready.readable, &readable)
        swap(&ready.droppedReads, &droppedReads)
        return ready
    }

    /// Reports that the write with this receipt and all earlier writes are durable.
    public mutating func persisted(_ receipt: PersistReceipt) {
        log.completeWrite(receipt.number)
        finishRepair()
        countOwnVote()
        advanceCommit()
    }

    /// Reports that entries through `index` are applied; they must have come from
    /// `Ready.committed`.
    public mutating func applied(upTo index: LogIndex) {
        precondition(index <= deliveredIndex, "entry \(index) was never given out to be applied")
        appliedIndex = max(appliedIndex, index)
    }

    /// Reports that the entries before `index` are applied, and takes back the delivered ones from there on.
    ///
    /// They are delivered again after `resumeApply`. The replica keeps voting and appending meanwhile.
    public mutating func pauseApply(at index: LogIndex) {
        precondition(index > appliedIndex, "entry \(index) is already applied")
        applied(upTo: index.previous)
        deliveredIndex = appliedIndex
        isApplyPaused = true
    }

    public mutating func resumeApply() { isApplyPaused = false }

    /// Whether the committed entries that are not applied weigh more than `byteCount`; this is linear.
    public func hasBacklog(above byteCount: Int) -> Bool {
        log.index(before: commitIndex, weighing: byteCount) > appliedIndex
    }
}

// Persistence, and the messages that wait for it.
extension Raft {
    /// Whether the current term and vote are on disk.
    var isStateDurable: Bool { state.isDurable(atWrite: log.writes.durableNumber) }

    private mutating func makePersist(_ entries: [Entry]) -> Persist? {
        guard !state.isWritten || !entries.isEmpty || outbox.hasDeferred else { return nil }
        let number = log.beginWrite()
        // If a crash kept the state but lost the entries of the same write, a higher commit index
        // would make stale entries appear committed.
        let commit = min(commitIndex, log.durableIndex)
        return Persist(
            hardState: state.take(
                forWrite: number,
                commitIndex: commit,
                hasEntries: !entries.isEmpty
            ),
            entries: entries,
            messages: outbox.takeDeferred(),
            receipt: PersistReceipt(
                number: number,
                lastIndex: log.lastIndex,
                lastTerm: log.lastTerm
            )
        )
    }

    private var deliverableIndex: LogIndex {
        awaitsSync && !isLeader ? min(commitIndex, log.durableIndex) : commitIndex
    }

    /// Returns the next committed entries, limited by `applyBytesMax`.
    private mutating func deliverCommitted() -> [Entry] {
        precondition(
            appliedIndex <= deliveredIndex && deliveredIndex <= commitIndex,
            "entries must be committed, delivered and applied in that order"
        )
        guard deliveredIndex < deliverableIndex, !isApplyPaused else { return [] }
        let batch = log.batch(
            from: deliveredIndex.next,
            through: deliverableIndex,
            upTo: settings.applyBytesMax
        )
        deliveredIndex = deliveredIndex + batch.entries.count
        return batch.entries
    }
}
