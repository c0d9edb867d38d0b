public import MartletModel

// Leadership transfer (thesis §3.10, as in etcd-io/raft): the leader stops accepting proposals,
// brings its successor up to date and tells it to campaign. The group is then leaderless for a
// round trip and a sync instead of an election timeout.

struct LeadershipTransfer: Sendable {
    let successor: ReplicaID

    /// The ticks since the transfer started; it is aborted at `electionTicks`.
    var ticks = 0

    /// Whether `timeoutNow` was sent; cleared at each heartbeat so that a lost message is resent.
    var isSummoned = false
}

extension Raft {
    /// The target of the leadership transfer in progress, during which proposals are rejected.
    public var successor: ReplicaID? { leadership?.transfer?.successor }

    /// Starts transferring leadership to a voter.
    ///
    /// Repeating a request has no effect, and a request for another successor replaces the first.
    public mutating func transferLeadership(to successor: ReplicaID) -> TransferOutcome {
        guard leadership != nil else { return .notLeader(leader) }
        guard successor != replica else {
            leadership?.transfer = nil
            return .leadsAlready
        }
        guard configuration.voters.contains(successor) else { return .notVoter }
        guard self.successor != successor else { return .begun }
        noteRequest()
        leadership?.transfer = LeadershipTransfer(successor: successor)
        leadership?.wake()
        return .begun
    }

    /// The most up-to-date other voter that is recently active, intact and has not just declined.
    ///
    /// It is nil if there is none or this replica does not lead.
    public var likelySuccessor: ReplicaID? { likelySuccessor(among: configuration.voters) }

    /// Returns the `likelySuccessor` among the given voters only.
    public func likelySuccessor(among voters: [ReplicaID]) -> ReplicaID? {
        var likeliest: Progress?
        for follower in leadership?.followers ?? []
        where voters.contains(follower.replica) && configuration.voters.contains(follower.replica)
            && follower.repair == nil && !follower.hasDeclined
        {
            guard follower.isRecentlyActive || follower.wasRecentlyActive else { continue }
            if let best = likeliest, best.matchIndex >= follower.matchIndex { continue }
            likeliest = follower
        }
        return likeliest?.replica
    }

    mutating func tickTransfer() {
        guard let transfer = leadership?.transfer else { return }
        if transfer.ticks + 1 >= settings.electionTicks {
            leadership?.transfer = nil
        } else {
            leadership?.transfer?.ticks += 1
            if leadership?.ticksSinceHeartbeat == 0 { leadership?.transfer?.isSummoned = false }
        }
    }

    /// Declines a `timeoutNow` message; the host calls this instead of `step` if it is unfit to
    /// lead.
    ///
    /// The reply is a rejected vote, which makes the leader abort the transfer without a timeout.
    public mutating func decline(_ summons: Message) {
        guard summons.isPlausible, summons.target == replica, summons.term == state.term, mayVote
        else { return }
        say(.voteReply(VoteReply(isPreVote: false, isGranted: false)), to: summons.source)
    }

    /// Handles `timeoutNow` by campaigning immediately.
    mutating func succeed(_ leader: ReplicaID) {
        guard follow(leader), mayLead else { return }
        campaign(.transfer)
    }
}

extension Leadership {
    /// Aborts the transfer if the successor rejects a vote after it was sent `timeoutNow`.
    ///
    /// Rejections from the original election arrive earlier, before the successor has caught up.
    mutating func endTransfer(refusedBy replica: ReplicaID) {
        guard let transfer, transfer.successor == replica, transfer.isSummoned else { return }
        self.transfer = nil
        update(replica) { $0.declined() }
    }

    /// Sends `timeoutNow` once the leader's entire log is durable on the successor.
    mutating func summonSuccessor(of log: RaftLog, into broadcast: inout Broadcast) {
        guard let transfer, !transfer.isSummoned,
            matchIndex(of: transfer.successor) == log.lastIndex
        else { return }
        self.transfer?.isSummoned = true
        broadcast.send(.timeoutNow, to: transfer.successor)
    }
}
