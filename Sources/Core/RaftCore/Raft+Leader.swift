public import MartletModel

// Leader state and proposals.
extension Raft {
    /// Becomes leader and appends a no-op that commits entries of earlier terms (thesis §3.6.2).
    mutating func becomeLeader() {
        precondition(leadership == nil, "a leader cannot be elected again")
        campaign = nil
        leader = replica
        timer.restart()
        leadership = Leadership(of: replica, log: log, commitIndex: commitIndex, settings: settings)
        leadership?.follow(configuration, nextIndex: log.lastIndex.next, settings)
        appendOwn(.empty, payload: .empty)
    }

    /// Schedules heartbeats, and steps down after an election timeout without a quorum
    /// (thesis §6.2).
    mutating func tickLeader() {
        leadership?.tick(settings)
        guard timer.hasMinimumElapsed else { return }
        timer.restart()
        if leadership?.checkQuorum(quorum) != true { becomeFollower(of: nil) }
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
        if let successor { return .transferringLeadership(to: successor) }
        let weight = payload.count + Limits.entryOverheadBytes
        guard uncommitted == 0 || weight <= settings.uncommittedBytesMax - uncommitted else {
            return .tooManyUncommittedBytes(limit: settings.uncommittedBytesMax)
        }
        wakeForRequest()
        let index = appendOwn(kind, payload: payload)
        if wantsReceipt { leadership?.receiptIndex = index }
        return .accepted(index)
    }

    /// Requests a linearizable read (thesis §6.4).
    ///
    /// An accepted request appears in `Ready.readable`, or in `Ready.droppedReads` if leadership is
    /// lost.
    public mutating func read(_ request: ReadRequest) -> ReadOutcome {
        guard let waiting = leadership?.reads.waiting.count else { return .notLeader(leader) }
        guard waiting < settings.readsWaitingMax else {
            return .tooManyReads(limit: settings.readsWaitingMax)
        }
        wakeForRequest()
        leadership?.add(request)
        return .accepted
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
        leadership?.didAppend(weight: entry.weight)
        return entry.index
    }
}

// Replies from followers.
extension Raft {
    mutating func learn(_ reply: AppendReply, from follower: ReplicaID) {
        if leadership?.receive(reply, from: follower, log: log) == true { advanceCommit() }
    }

    mutating func learn(_ reply: HeartbeatReply, from follower: ReplicaID) {
        leadership?.receive(reply, from: follower, lastIndex: log.lastIndex)
        if reply.round != nil { leadership?.confirmReads(by: quorum, into: &readable) }
    }

    mutating func advanceCommit() {
        guard let index = leadership?.commit(after: commitIndex, of: log, by: quorum) else {
            return
        }
        commit(upTo: index)
        concludeChange()
    }
}
