internal import MartletModel

extension Raft {
    /// Recognizes `leader` for the current term and resets the election timer.
    ///
    /// Returns false if this replica leads that term, in which case the sender is faulty.
    mutating func follow(_ leader: ReplicaID) -> Bool {
        guard leadership == nil else { return false }
        if campaign != nil || self.leader != leader { becomeFollower(of: leader) }
        ticksElapsed = 0
        return true
    }

    /// Handles AppendEntries (Raft §5.3).
    mutating func accept(_ append: AppendEntries, from leader: ReplicaID) {
        guard follow(leader) else { return }
        // Committed entries match every leader's log, so only later ones need checking.
        let known = min(max(commitIndex, append.previousIndex), append.lastIndex)
        guard known >= commitIndex else { return acknowledge(commitIndex, to: leader) }
        let skipped = known - append.previousIndex
        let knownTerm = skipped == 0 ? append.previousTerm : append.entries[skipped - 1].term
        guard log.term(at: known) == knownTerm else {
            // Only a faulty sender can contradict a committed entry, and it gets no reply.
            return skipped == 0 ? reject(append, to: leader) : ()
        }
        write(append.entries[skipped...])
        if append.wantsReceipt { confirmReceipt(of: append.lastIndex, to: leader) }
        let needsReply = !isCommitNotice(append)
        commit(upTo: confirmedCommit(by: append))
        if needsReply { acknowledge(append.lastIndex, to: leader) }
    }

    /// Whether the append only raises the commit index within what this replica has acknowledged.
    ///
    /// If that acknowledgement was lost, the leader asks again after each heartbeat.
    private func isCommitNotice(_ append: AppendEntries) -> Bool {
        append.entries.isEmpty && confirmedCommit(by: append) > commitIndex && !isDamaged
            && acknowledged == (state.term, append.lastIndex)
    }

    /// Caps the leader's commit index at the last entry that `append` has verified (Raft figure 2).
    private func confirmedCommit(by append: AppendEntries) -> LogIndex {
        min(append.commitIndex, append.lastIndex)
    }

    /// Appends the missing entries, truncating the log only at a conflict.
    ///
    /// A reordered append must not remove newer entries (Raft figure 2, AppendEntries step 3).
    private mutating func write(_ entries: ArraySlice<Entry>) {
        let news = entries.dropFirst(log.agreeingCount(of: entries))
        guard let first = news.first else { return }
        log.truncate(from: first.index)
        rollBackConfigurations(from: first.index)
        for entry in news { log.append(entry) }
        adopt(configurationsOf: news)
    }

    /// Acknowledges the log through `agreed` once it is durable.
    ///
    /// After a repair, every acknowledgement covers at least the repair point, so the leader learns
    /// that the repair has ended even if the first one is lost.
    mutating func acknowledge(_ agreed: LogIndex, to leader: ReplicaID) {
        if let progress = progress(upTo: agreed) { return say(progress, to: leader) }
        let matchIndex = max(agreed, repairedIndex ?? .zero)
        acknowledged = (state.term, matchIndex)
        // Coalesce consecutive acknowledgements within one `Ready`.
        if let last = guardedMessages.last, last.target == leader,
            case .appendReply(.accepted(let earlier)) = last.body
        {
            guardedMessages.removeLast()
            return say(.appendReply(.accepted(matchIndex: max(earlier, matchIndex))), to: leader)
        }
        say(.appendReply(.accepted(matchIndex: matchIndex)), to: leader)
    }

    /// Rejects an append, with a conflict hint that skips whole terms (thesis §3.5).
    private mutating func reject(_ append: AppendEntries, to leader: ReplicaID) {
        let hint = log.lastPossibleAgreement(
            at: min(append.previousIndex, log.lastIndex),
            term: append.previousTerm
        )
        say(
            .appendReply(
                .rejected(
                    previousIndex: append.previousIndex,
                    hintIndex: hint.index,
                    hintTerm: hint.term
                )
            ),
            to: leader
        )
    }

    /// Handles a heartbeat.
    ///
    /// Its commit index refers to entries that this replica acknowledged. A damaged replica may now
    /// hold different ones, so it takes the commit index only from appends.
    mutating func accept(_ heartbeat: Heartbeat, from leader: ReplicaID) {
        guard follow(leader) else { return }
        if !isDamaged, heartbeat.commitIndex <= log.lastIndex {
            commit(upTo: heartbeat.commitIndex)
        }
        // An up-to-date follower quiesces without replying.
        if heartbeat.isLast, heartbeat.commitIndex == log.lastIndex, !isDamaged {
            isQuiescent = true
            return
        }
        // A damaged replica can report its commit index, which matches every leader's log.
        say(
            progress(upTo: commitIndex) ?? .heartbeatReply(HeartbeatReply(round: heartbeat.round)),
            to: leader
        )
    }

    /// Raises the commit index to `index`, which must not exceed the last log index.
    mutating func commit(upTo index: LogIndex) {
        guard index > commitIndex else { return }
        precondition(
            index <= log.lastIndex,
            "commit \(index) lies beyond the log's end \(log.lastIndex)"
        )
        commitIndex = index
    }
}

extension AppendEntries {
    /// The index of the last entry, or `previousIndex` if there are no entries.
    var lastIndex: LogIndex { previousIndex + entries.count }
}
