internal import MartletModel

// Terms and timers.
extension Raft {
    /// Becomes a follower with no leader or vote in `term`, which must be above the current term.
    mutating func enter(_ term: Term) {
        precondition(term > state.term, "term \(term) is not above \(state.term)")
        state.term = term
        state.votedFor = nil
        forgetRepairPoint()
        // Unsent replies from the old term are obsolete, and Raft tolerates message loss.
        guardedMessages.removeAll(keepingCapacity: true)
        becomeFollower(of: nil)
    }

    /// Follows `leader` in the current term, or waits for one.
    mutating func becomeFollower(of leader: ReplicaID?) {
        dropReads()
        campaign = nil
        leadership = nil
        self.leader = leader
        resetElectionTimer()
    }

    /// Restarts the election timer with a random timeout in [T, 2T) ticks (Raft §5.2).
    ///
    /// A sole voter waits only one tick.
    mutating func resetElectionTimer() {
        ticksElapsed = 0
        let ticks = settings.electionTicks
        electionTimeoutTicks =
            isOnlyVoter ? 1 : ticks + Int(random.next() % UInt64(ticks))
    }

    /// Shortens the election timeout so that the preferred leader campaigns first.
    ///
    /// A new group waits two heartbeat intervals for the other replicas to be created. A restarted
    /// replica waits half an election timeout, long enough to hear from an existing leader.
    public mutating func standEarly() {
        guard leader == nil, !isOnlyVoter else { return }
        let ticks =
            state.term == .zero ? 2 * settings.heartbeatTicks : max(settings.electionTicks / 2, 1)
        electionTimeoutTicks = min(electionTimeoutTicks, ticks)
    }

    /// Whether leader stickiness requires ignoring the candidate's request (thesis §4.2.3).
    private func hearsLeader(otherThan candidate: ReplicaID) -> Bool {
        guard let leader, leader != candidate else { return false }
        return leadership != nil || ticksElapsed < settings.electionTicks
    }
}

// Running for election.
extension Raft {
    /// Starts a pre-vote, or increments the term and starts an election.
    mutating func campaign(_ kind: Campaign.Kind) {
        guard state.term.number < Limits.termMax else { return }
        becomeFollower(of: nil)
        campaign = Campaign(kind: kind)
        if kind == .preVote {
            requestVotes(in: state.term.next, kind)
            return count(VoteReply(isPreVote: true, isGranted: true), of: replica)
        }
        state.term = state.term.next
        state.votedFor = replica
        guardedMessages.removeAll(keepingCapacity: true)
        // The own vote is counted and requests are sent only once that vote is durable. Otherwise a
        // crashed candidate could campaign again in the same term with a shorter log, and count
        // votes that were granted to the longer one.
        requestVotes(in: state.term, kind)
    }

    private mutating func requestVotes(in term: Term, _ kind: Campaign.Kind) {
        let request = RequestVote(
            isPreVote: kind == .preVote,
            isTransfer: kind == .transfer,
            lastIndex: log.lastIndex,
            lastTerm: log.lastTerm
        )
        for voter in configuration.replicas
        where voter != replica && configuration.isVoter(voter) {
            let message = Message(
                source: replica,
                target: voter,
                term: term,
                body: .requestVote(request)
            )
            if request.isPreVote {
                messages.append(message)
            } else {
                guardedMessages.append(message)
            }
        }
    }

    /// Whether a sole voter is waiting for its own vote to become durable.
    ///
    /// It must not time out meanwhile: each new term needs another sync, so with syncs slower than
    /// its one-tick timeout it would never win.
    var awaitsOnlyOwnVote: Bool { campaign != nil && isOnlyVoter && !isStateDurable }

    /// Counts a candidate's own vote if it is durable.
    mutating func countOwnVote() {
        guard let campaign, !campaign.isPreVote, isStateDurable else { return }
        count(VoteReply(isPreVote: false, isGranted: true), of: replica)
    }

    mutating func count(_ reply: VoteReply, of voter: ReplicaID, term: Term) {
        if reply.isPreVote && reply.isGranted {
            guard term == state.term.next else { return }
        }
        if !reply.isGranted { leadership?.endTransfer(refusedBy: voter) }
        count(reply, of: voter)
    }

    private mutating func count(_ reply: VoteReply, of voter: ReplicaID) {
        guard let isPreVote = campaign?.isPreVote, isPreVote == reply.isPreVote else { return }
        record(reply.isGranted, by: voter)
        switch campaign?.tally.outcome(in: quorum) {
        case .won where isPreVote: campaign(.election)
        case .won: becomeLeader()
        case .lost: becomeFollower(of: nil)
        case .open, nil: break
        }
    }

    private mutating func record(_ isGranted: Bool, by voter: ReplicaID) {
        campaign?.tally.record(isGranted, by: voter)
    }
}

// Voting.
extension Raft {
    /// Handles a vote request for the current term or a later one.
    ///
    /// A learner also votes, because the candidate may have a newer configuration in which it is a
    /// voter (thesis §4.1). The candidate's configuration decides which votes count.
    mutating func consider(_ request: RequestVote, of candidate: ReplicaID, term: Term) {
        guard request.isTransfer || !hearsLeader(otherThan: candidate) else { return }
        guard !prevails(over: candidate, request, in: term) else { return }
        if term > state.term && !request.isPreVote { enter(term) }
        let isFree: Bool
        if request.isPreVote && term > state.term {
            isFree = true
        } else {
            isFree = state.votedFor == candidate || (state.votedFor == nil && leader == nil)
        }
        let isGranted = isFree && isElectable(request)
        if isGranted && !request.isPreVote {
            state.votedFor = candidate
            // Granting a vote resets the election timer (Raft §5.2).
            ticksElapsed = 0
        }
        answer(request, isGranted: isGranted, to: candidate, term: term)
    }

    /// The election restriction (Raft §5.4.1): a leader's log holds all that was committed.
    private func isElectable(_ request: RequestVote) -> Bool {
        log.isCovered(byLastIndex: request.lastIndex, lastTerm: request.lastTerm)
    }

    /// Queues a vote reply; a granted pre-vote carries the requested term, others the current term.
    private mutating func answer(
        _ request: RequestVote,
        isGranted: Bool,
        to candidate: ReplicaID,
        term: Term
    ) {
        let answer = Message(
            source: replica,
            target: candidate,
            term: request.isPreVote && isGranted ? term : state.term,
            body: .voteReply(VoteReply(isPreVote: request.isPreVote, isGranted: isGranted))
        )
        guardedMessages.append(answer)
    }

    /// Replies to a message from an earlier term if its sender needs to learn the current term.
    ///
    /// - A stale leader must step down. Otherwise this replica would ignore its appends forever,
    ///   while pre-vote keeps it from forcing an election (etcd-io/raft, `Step`).
    /// - A candidate with a longer log but a lower term would otherwise retry forever.
    mutating func answerStale(_ message: Message) {
        switch message.body {
        case .append, .heartbeat, .installSnapshot, .timeoutNow, .repairPoint:
            say(.heartbeatReply(HeartbeatReply(round: nil)), to: message.source)
        case .requestVote(let request):
            guard mayVote else { return }
            say(
                .voteReply(VoteReply(isPreVote: request.isPreVote, isGranted: false)),
                to: message.source
            )
        case .voteReply, .appendReply, .heartbeatReply, .repairing:
            break
        }
    }

    /// Queues a message to be sent once the term, the vote and any acknowledged entries are
    /// durable.
    mutating func say(_ body: Message.Body, to target: ReplicaID) {
        guardedMessages.append(
            Message(source: replica, target: target, term: state.term, body: body)
        )
    }
}
