public import MartletModel

extension Raft {
    /// Whether `takeReady` may return work; false positives are possible, false negatives are not.
    public var hasReady: Bool {
        !messages.isEmpty || !guardedMessages.isEmpty || (log.hasUnwritten && !isBatching)
            || !isStateWritten
            || deliveredIndex < commitIndex || !readable.isEmpty || !droppedReads.isEmpty
            || (leadership?.hasWork ?? false)
    }

    /// Whether some committed entries have not yet been returned in `Ready.committed`.
    public var hasBacklog: Bool { deliveredIndex < commitIndex }

    /// Returns the pending work, which the host must perform in the order that `Ready` documents.
    public mutating func takeReady() -> Ready {
        if !isStateWritten || !guardedMessages.isEmpty || successor != nil { isBatching = false }
        beginReadRound()
        var ready = Ready()
        var broadcast = Broadcast(
            source: replica,
            term: state.term,
            commitIndex: commitIndex,
            settings: settings,
            messages: messages
        )
        leadership?.emit(from: log, snapshot: snapshot, into: &broadcast)
        ready.messages = broadcast.messages
        messages = []
        let waiting = releaseGuarded(into: &ready.messages)
        if !isBatching { ready.persist = makePersist(broadcast.unwritten(of: log), waiting) }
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
}

// Persistence, and the messages that wait for it.
extension Raft {
    /// Whether the current term, vote and any completed repair have been handed out in a `Persist`.
    ///
    /// The commit index is only a hint and never causes a write by itself.
    private var isStateWritten: Bool {
        writtenState.term == state.term && writtenState.votedFor == state.votedFor && !isNewlyWhole
    }

    /// Whether the current term and vote are on disk.
    var isStateDurable: Bool { isStateWritten && stateWrite <= log.writes.durableNumber }

    /// Releases the guarded messages whose state is durable, and returns those that must wait.
    ///
    /// This avoids a write for a repeated acknowledgement, and keeps heartbeat replies, on which
    /// reads depend, from queuing behind log writes.
    private mutating func releaseGuarded(into messages: inout [Message]) -> [Message] {
        var waiting: [Message] = []
        swap(&waiting, &guardedMessages)
        guard isStateDurable, !waiting.isEmpty else { return waiting }
        var kept = 0
        for position in waiting.indices {
            if speaksForWritesUnderWay(waiting[position]) {
                waiting[kept] = waiting[position]
                kept += 1
            } else {
                messages.append(waiting[position])
            }
        }
        waiting.removeSubrange(kept...)
        return waiting
    }

    private func speaksForWritesUnderWay(_ message: Message) -> Bool {
        switch message.body {
        case .appendReply(.accepted(let matchIndex)): matchIndex > log.durableIndex
        case .repairing(let progress): progress.heldIndex > log.durableIndex
        case .requestVote(let request): request.lastIndex > log.durableIndex
        case .appendReply(.rejected), .appendReply(.received), .voteReply, .heartbeatReply: false
        case .append, .heartbeat, .installSnapshot, .timeoutNow, .repairPoint: false
        }
    }

    private mutating func makePersist(_ entries: [Entry], _ waiting: [Message]) -> Persist? {
        let isStateNew = !isStateWritten
        guard isStateNew || !entries.isEmpty || !waiting.isEmpty else { return nil }
        let number = log.beginWrite()
        if isStateNew { stateWrite = number }
        return Persist(
            hardState: takeHardState(withEntries: !entries.isEmpty),
            entries: entries,
            messages: waiting,
            receipt: PersistReceipt(
                number: number,
                lastIndex: log.lastIndex,
                lastTerm: log.lastTerm
            )
        )
    }

    /// Returns the hard state if it needs to be written.
    ///
    /// Its commit index is capped at the durable index. If a crash kept this state but lost the
    /// entries of the same write, stale entries at those indexes would otherwise appear committed.
    private mutating func takeHardState(withEntries: Bool) -> HardState? {
        state.commitIndex = min(commitIndex, log.durableIndex)
        guard !isStateWritten || (withEntries && writtenState != state) else { return nil }
        writtenState = state
        isNewlyWhole = false
        return state
    }

    /// Returns the next committed entries, limited by `applyBytesMax`.
    private mutating func deliverCommitted() -> [Entry] {
        precondition(
            appliedIndex <= deliveredIndex && deliveredIndex <= commitIndex,
            "entries must be committed, delivered and applied in that order"
        )
        guard deliveredIndex < commitIndex else { return [] }
        let batch = log.batch(
            from: deliveredIndex.next,
            through: commitIndex,
            upTo: settings.applyBytesMax
        )
        deliveredIndex = deliveredIndex + batch.entries.count
        return batch.entries
    }
}
