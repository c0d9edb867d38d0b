public import MartletModel

// Leadership transfer (thesis §3.10, as in etcd-io/raft): the leader stops accepting proposals,
// brings its successor up to date and tells it to campaign. The group is then leaderless for a
// round trip and a sync instead of an election timeout.

extension Raft {
    /// The target of the leadership transfer in progress, during which proposals are rejected.
    public var successor: ReplicaID? { leadership?.successor }

    /// Starts transferring leadership to a voter.
    ///
    /// Repeating a request has no effect, and a request for another successor replaces the first.
    public mutating func transferLeadership(to successor: ReplicaID) -> TransferOutcome {
        guard leadership != nil else { return .notLeader(leader) }
        guard successor != replica else {
            leadership?.abortTransfer()
            return .leadsAlready
        }
        guard configuration.voters.contains(successor) else { return .notVoter }
        guard self.successor != successor else { return .begun }
        wakeForRequest()
        leadership?.beginTransfer(to: successor)
        return .begun
    }

    /// The most up-to-date other voter that is recently active, intact and has not just declined.
    ///
    /// It is nil if there is none or this replica does not lead.
    public var likelySuccessor: ReplicaID? { likelySuccessor(among: configuration.voters) }

    /// Returns the `likelySuccessor` among the given voters only.
    public func likelySuccessor(among voters: [ReplicaID]) -> ReplicaID? {
        leadership?.likelySuccessor { voters.contains($0) && configuration.voters.contains($0) }
    }

    /// Declines a `timeoutNow` message; the host calls this instead of `step` if it is unfit to
    /// lead.
    ///
    /// The reply is a rejected vote, which makes the leader abort the transfer without a timeout.
    public mutating func decline(_ request: Message) {
        guard request.isPlausible, request.target == replica, request.term == state.term, mayVote
        else { return }
        sendWhenDurable(
            .voteReply(VoteReply(isPreVote: false, isGranted: false)),
            to: request.source
        )
    }

    /// Handles `timeoutNow` by campaigning immediately.
    mutating func succeed(_ leader: ReplicaID) {
        guard follow(leader), mayLead else { return }
        campaign(.transfer)
    }
}
