public import MartletKeyspaceModel

/// The members that vote in the control group and the `default` keyspace.
public struct VoterCount: Sendable, Equatable {
    public let voters: Int

    /// How many more voters can fail before the quorum is lost; negative if it is lost already.
    public let spare: Int

    /// `down` are the IDs of the members that have failed.
    public init(_ members: [Member], down: [UInt64]) {
        let voting = members.filter { !$0.isLearner }
        voters = voting.count
        spare = voting.count { !down.contains($0.id) } - (voting.count / 2 + 1)
    }
}
