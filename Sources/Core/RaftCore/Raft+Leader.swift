public import MartletBytes
internal import MartletModel

// Leader state and proposals.
extension Raft {
    /// Becomes leader and appends a no-op that commits entries of earlier terms (thesis §3.6.2).
    mutating func becomeLeader() {
        precondition(leadership == nil, "a leader cannot be elected again")
        campaign = nil
        leader = replica
        ticksElapsed = 0
        quietTicks = settings.quiesceTicks
        leadership = Leadership(
            firstIndexOfTerm: log.lastIndex.next,
            followers: [],
            uncommittedBytes: log.weight(from: commitIndex.next, through: log.lastIndex)
        )
        followConfiguration()
        appendOwn(.empty, payload: .empty)
    }

    /// Schedules heartbeats, and steps down after an election timeout without a quorum
    /// (thesis §6.2).
    mutating func tickLeader() {
        quietTicks += 1
        leadership?.ticksSinceHeartbeat += 1
        if leadership?.ticksSinceHeartbeat ?? 0 >= settings.heartbeatTicks {
            leadership?.dueHeartbeat()
        }
        tickTransfer()
        guard ticksElapsed >= settings.electionTicks else { return }
        ticksElapsed = 0
        let isHeard = quorum.outcome {
            $0 == replica || leadership?.isRecentlyActive($0) ?? false
        }
        guard isHeard == .won else { return becomeFollower(of: nil) }
        leadership?.forgetActivity()
    }

    /// Appends a client command to the leader's log; `kind` must be `.command`.
    ///
    /// Proposals are batched and sent by the next `takeReady`. With `wantsReceipt`,
    /// `replicatedIndex` shows when a majority has the entry in memory.
    public mutating func propose(
        _ payload: ByteSlice,
        kind: Entry.Kind,
        wantsReceipt: Bool = false
    ) -> ProposeOutcome {
        precondition(kind == .command, "an entry of kind \(kind) is Raft's own")
        guard let uncommitted = leadership?.uncommittedBytes else { return .notLeader(leader) }
        if let successor { return .handingOver(to: successor) }
        let weight = payload.count + Limits.entryOverheadBytes
        guard uncommitted == 0 || weight <= settings.uncommittedBytesMax - uncommitted else {
            return .tooManyUncommittedBytes(limit: settings.uncommittedBytesMax)
        }
        noteRequest()
        let index = appendOwn(kind, payload: payload)
        if wantsReceipt { leadership?.receiptIndex = index }
        return .accepted(index)
    }

    @discardableResult
    mutating func appendOwn(_ kind: Entry.Kind, payload: ByteSlice) -> LogIndex {
        let entry = Entry(
            index: log.lastIndex.next,
            term: state.term,
            kind: kind,
            payload: payload
        )
        log.append(entry)
        leadership?.uncommittedBytes += entry.weight
        leadership?.wake()
        return entry.index
    }
}

// Replies from followers.
extension Raft {
    mutating func learn(_ reply: AppendReply, from follower: ReplicaID) {
        guard leadership != nil else { return }
        switch reply {
        case .accepted(let matchIndex):
            // A correct follower cannot match beyond the end of the leader's log.
            guard matchIndex <= log.lastIndex else { return }
            let firstIndex = log.firstIndex
            leadership?.update(follower) {
                $0.isRecentlyActive = true
                $0.accepted(upTo: matchIndex, firstIndex: firstIndex)
            }
            advanceCommit()
        case .received(let lastIndex):
            guard lastIndex <= log.lastIndex else { return }
            leadership?.update(follower) {
                $0.isRecentlyActive = true
                $0.received(upTo: lastIndex)
            }
        case .rejected(let previousIndex, let hintIndex, let hintTerm):
            // Use the hint's term to skip the leader's own entries that cannot match.
            let hint = log.lastPossibleAgreement(at: hintIndex, term: hintTerm)
            leadership?.update(follower) {
                $0.isRecentlyActive = true
                $0.rejected(at: previousIndex, hint: hint.index)
            }
        }
    }

    mutating func learn(_ reply: HeartbeatReply, from follower: ReplicaID) {
        guard let lastRound = leadership?.reads.lastNumber else { return }
        let lastIndex = log.lastIndex
        leadership?.update(follower) {
            $0.isRecentlyActive = true
            $0.answeredHeartbeat(lastIndex: lastIndex)
            if let round = reply.round, round.number <= lastRound { $0.confirmed(round.number) }
        }
        if reply.round != nil { confirmReads() }
    }

    /// Commits the highest entry of the current term that is durable on a quorum (Raft §5.4.2).
    ///
    /// The leader counts itself only as far as its own log is synced.
    mutating func advanceCommit() {
        guard let firstIndexOfTerm = leadership?.firstIndexOfTerm else { return }
        let agreed = LogIndex(
            quorum.reached {
                $0 == replica ? ownMatchIndex.number : countedMatchIndex(of: $0).number
            }
        )
        guard agreed > commitIndex, isCommittable(agreed, firstIndexOfTerm) else { return }
        leadership?.uncommittedBytes -= log.weight(from: commitIndex.next, through: agreed)
        commit(upTo: agreed)
        leadership?.wake()
        concludeChange()
    }

    private func countedMatchIndex(of voter: ReplicaID) -> LogIndex {
        let matchIndex = leadership?.matchIndex(of: voter) ?? .zero
        return matchIndex
    }

    private func isCommittable(_ index: LogIndex, _ firstIndexOfTerm: LogIndex) -> Bool {
        index >= firstIndexOfTerm
    }

    private var ownMatchIndex: LogIndex {
        log.durableIndex
    }
}
