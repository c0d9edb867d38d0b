public import MartletModel

/// A strict majority of a set of voters.
///
/// An empty set agrees to everything, so the unused half of a joint quorum has no effect.
public struct MajorityQuorum: Sendable, Equatable {
    public let voters: [ReplicaID]

    public init(voters: [ReplicaID]) { self.voters = voters }

    /// The number of voters that form a majority.
    public var size: Int { voters.count / 2 + 1 }

    /// Returns the highest match index or read round that a majority has reached.
    ///
    /// It sorts on the stack because it runs for every reply.
    public func reached(_ number: (ReplicaID) -> UInt64) -> UInt64 {
        guard !voters.isEmpty else { return .max }
        return withUnsafeTemporaryAllocation(of: UInt64.self, capacity: voters.count) { numbers in
            for (count, voter) in voters.enumerated() {
                let new = number(voter)
                var position = count
                while position > 0 && numbers[position - 1] > new {
                    numbers[position] = numbers[position - 1]
                    position -= 1
                }
                numbers[position] = new
            }
            return numbers[voters.count - size]
        }
    }

    /// Returns the election result so far; `vote` returns nil for a voter that has not replied.
    public func outcome(_ vote: (ReplicaID) -> Bool?) -> VoteOutcome {
        guard !voters.isEmpty else { return .won }
        var granted = 0
        var refused = 0
        for voter in voters {
            switch vote(voter) {
            case .some(true): granted += 1
            case .some(false): refused += 1
            case nil: break
            }
        }
        if granted >= size { return .won }
        return granted + (voters.count - granted - refused) >= size ? .open : .lost
    }
}

public enum VoteOutcome: Sendable, Equatable {
    case won, lost, open
}
