public import MartletModel

// The damaged replica's side; `RepairState` explains the protocol.
extension Raft {
    /// Whether this replica is excluded from elections and quorums until it is repaired.
    public var isDamaged: Bool { repair.id != nil }

    /// Whether this replica may campaign.
    ///
    /// A removed voter may do so until its removal is committed, without counting its own vote. It
    /// may hold the only copy of that entry, in which case no other replica can win
    /// (thesis §4.2.2).
    var mayLead: Bool {
        let isVoter = isVoter || configuration(at: commitIndex).isVoter(replica)
        return isVoter && !isDamaged
    }

    /// Whether this replica may grant votes and pre-votes.
    var mayVote: Bool { !isDamaged }

    /// Returns the `repairing` reply that replaces an acknowledgement, or nil if not damaged.
    func progress(upTo index: LogIndex) -> Message.Body? {
        repair.id.map { .repairing(RepairProgress(repair: $0, heldIndex: index)) }
    }

    /// Sends repair progress to all replicas after an election timeout.
    ///
    /// This wakes a quiescent leader, or quiescent followers that still regard this replica as
    /// leader.
    mutating func seekLeader() {
        timer.reset(isOnlyVoter: isOnlyVoter)
        guard let progress = progress(upTo: commitIndex) else { return }
        for other in configuration.replicas where other != replica {
            sendWhenDurable(progress, to: other)
        }
    }

    /// Handles the leader's repair point, ignoring one meant for another repair.
    mutating func accept(_ point: RepairPoint, from leader: ReplicaID) {
        if follow(leader), repair.accept(point, from: leader, in: state.term) { finishRepair() }
    }

    /// Ends the repair if the repair point is durable.
    ///
    /// The leader is told only after the next write has recorded this. Otherwise it could promote a
    /// replica that a crash makes damaged again, leaving the group without a quorum to repair it.
    mutating func finishRepair() {
        guard let leader = repair.finish(in: log) else { return }
        state.requireWrite()
        acknowledge(repair.repairedIndex, to: leader)
    }
}

// A replica that has lost only its snapshot needs no repair point, and any peer can help it (docs/design/groups.md).
extension Raft {
    /// Returns this replica as a restart with `restored` would create it.
    public func restarted(from restored: RestoredReplica) -> Raft {
        Raft(replica: replica, restored: restored, settings: settings, seed: timer.nextSeed)
    }

    /// Commits the log through an entry that another replica's snapshot covered, if it has that entry.
    ///
    /// A leader is left to find that out by itself.
    public mutating func learnCommit(_ index: LogIndex, term: Term) {
        guard leadership == nil, log.term(at: index) == term else { return }
        commit(upTo: index)
    }
}

// The leader's side.
extension Raft {
    /// Whether this replica leads, and knows that the follower is being repaired.
    public func isRepairing(_ follower: ReplicaID) -> Bool {
        leadership?.repair(of: follower)?.point != nil
    }

    mutating func learn(_ progress: RepairProgress, from follower: ReplicaID) {
        guard let known = leadership?.repair(of: follower), progress.heldIndex <= log.lastIndex,
            progress.repair >= known.id
        else { return }
        if progress.repair > known.id {
            // The repair point must be newer than the damaged replica's restart.
            let point = appendOwn(.empty, payload: .empty)
            leadership?.update(follower) {
                $0.beginRepair(progress.repair, upTo: point, heldIndex: progress.heldIndex)
            }
            return
        }
        let (firstIndex, lastIndex) = (log.firstIndex, log.lastIndex)
        leadership?.update(follower) {
            $0.isRecentlyActive = true
            $0.held(upTo: progress.heldIndex, firstIndex: firstIndex)
            $0.heard(lastIndex: lastIndex)
        }
        guard let point = known.point, point <= commitIndex else { return }
        let reply = RepairPoint(repair: progress.repair, index: point)
        outbox.send(.repairPoint(reply), to: follower, in: state.term)
    }
}
