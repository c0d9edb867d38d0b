internal import MartletModel

/// The state of a pre-candidate or candidate.
struct Campaign: Sendable {
    enum Kind: Sendable, Equatable {
        /// A pre-vote, which leaves the term unchanged and leads to `election` if won
        /// (thesis §9.6).
        case preVote

        case election

        /// An election requested by the leader, which bypasses pre-vote and leader stickiness.
        case transfer
    }

    let kind: Kind
    private var tally = VoteTally()

    /// Orders the pre-candidates of a failover; nil in every other campaign.
    var tieBreaker: UInt64?

    init(kind: Kind) { self.kind = kind }

    var isPreVote: Bool { kind == .preVote }

    /// Counts a vote and returns the outcome so far, or nil if it answers another kind of campaign.
    mutating func count(
        _ reply: VoteReply,
        of voter: ReplicaID,
        in quorum: JointQuorum
    ) -> VoteOutcome? {
        guard reply.isPreVote == isPreVote else { return nil }
        tally.record(reply.isGranted, by: voter)
        return tally.outcome(in: quorum)
    }

    func request(for log: RaftLog) -> RequestVote {
        RequestVote(
            isPreVote: isPreVote,
            isTransfer: kind == .transfer,
            lastIndex: log.lastIndex,
            lastTerm: log.lastTerm
        )
    }

    /// Ranks a pre-candidate of a failover, identically on all replicas; the highest rank wins.
    func rank(of replica: ReplicaID, _ request: RequestVote) -> (Term, LogIndex, UInt64) {
        var random = SeededRandom(seed: replica.number ^ ((tieBreaker ?? 0) << 32))
        return (request.lastTerm, request.lastIndex, random.next())
    }
}
