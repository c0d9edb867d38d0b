internal import MartletController
public import MartletKeyspaceModel

extension DescribeUpgradeResponse {
    private static let oldestLevel: Int64 = Int64(FeatureLevel.previousRelease.number)

    /// Whether a member is registered below the previous release's level, so that this release cannot join.
    public var isTooOld: Bool { nodes.contains { (1..<Self.oldestLevel).contains($0.level) } }

    /// Whether a node of this release runs in such a cluster; the peers that it refuses seem to be down.
    public var refusesOlderNodes: Bool { isTooOld && newestLevel > Self.oldestLevel }
}
