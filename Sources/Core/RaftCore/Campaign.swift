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
    var tally = VoteTally()

    /// Orders the pre-candidates of a failover; nil in every other campaign.
    var tieBreaker: UInt64?
}

extension Campaign {
    var isPreVote: Bool { kind == .preVote }
}
