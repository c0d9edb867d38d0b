public import MartletModel

/// The members that vote in the control group and the `default` keyspace.
public struct VoterCount: Sendable, Equatable {
    public let voters: Int

    /// How many more voters can fail before the quorum is lost; negative if it is lost already.
    public let spare: Int

    /// `down` are the IDs of the members that have failed.
    ///
    /// `health` names the voters that are damaged or do not vote yet. They reduce the margin without proving
    /// that the quorum is lost.
    public init(voting: [UInt64], down: [UInt64], health: DescribeHealthResponse?) {
        let up = voting.filter { !down.contains($0) }
        let groups = [GroupID.control.number, GroupID.defaultKeyspace.number]
        let unhealthy = (health?.unhealthy ?? []).filter { groups.contains($0.group) }
        let able = unhealthy.map { group in up.count { !group.missing.contains($0) } }.min()
        let quorum = voting.count / 2 + 1
        voters = voting.count
        spare = min(up.count - quorum, max(0, (able ?? up.count) - quorum))
    }

    public init(_ members: [Member], down: [UInt64], health: DescribeHealthResponse?) {
        self.init(voting: members.filter { !$0.isLearner }.map(\.id), down: down, health: health)
    }
}
