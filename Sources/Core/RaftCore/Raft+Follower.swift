internal import MartletModel

extension Raft {
    /// Recognizes `leader` for the current term and resets the election timer.
    ///
    /// Returns false if this replica leads that term, in which case the sender is faulty.
    mutating func follow(_ leader: ReplicaID) -> Bool {
        guard leadership == nil else { return false }
        if campaign != nil || self.leader != leader { becomeFollower(of: leader) }
        timer.restart()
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
            return skipped == 0
                ? sendWhenDurable(.appendReply(log.rejection(of: append)), to: leader) : ()
        }
        write(append.entries[skipped...])
        if append.wantsReceipt, !isDamaged, append.lastIndex > log.durableIndex {
            outbox.confirmReceipt(of: append.lastIndex, to: leader, in: state.term)
        }
        let needsReply = !isCommitNotice(append)
        commit(upTo: confirmedCommit(by: append))
        if needsReply { acknowledge(append.lastIndex, to: leader) }
    }

    /// Whether the append only raises the commit index within what this replica has acknowledged.
    ///
    /// If that acknowledgement was lost, the leader asks again after each heartbeat.
    private func isCommitNotice(_ append: AppendEntries) -> Bool {
        append.entries.isEmpty && confirmedCommit(by: append) > commitIndex && !isDamaged
            && outbox.isLastAcknowledged(append.lastIndex, in: state.term)
    }

    /// Caps the leader's commit index at the last entry that `append` has verified (Raft figure 2).
    private func confirmedCommit(by append: AppendEntries) -> LogIndex {
        min(append.commitIndex, append.lastIndex)
    }

    /// Appends the missing entries, truncating the log only at a conflict.
    ///
    /// A reordered append must not remove newer entries (Raft figure 2, AppendEntries step 3).
    private mutating func write(_ entries: ArraySlice<Entry>) {
        let missing = entries.dropFirst(log.agreeingCount(of: entries))
        guard let first = missing.first else { return }
        log.truncate(from: first.index)
        rollBackConfigurations(from: first.index)
        for entry in missing { log.append(entry) }
        adopt(configurationsOf: missing)
    }

    /// Acknowledges the log through `agreed` once it is durable.
    ///
    /// After a repair, every acknowledgement covers at least the repair point, so the leader learns
    /// that the repair has ended even if the first one is lost.
    mutating func acknowledge(_ agreed: LogIndex, to leader: ReplicaID) {
        if let progress = progress(upTo: agreed) { return sendWhenDurable(progress, to: leader) }
        outbox.acknowledge(max(agreed, repair.repairedIndex), to: leader, in: state.term)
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
        sendWhenDurable(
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
