internal import MartletController
public import MartletModel

extension DescribeUpgradeResponse {
    private static let oldestLevel: Int64 = Int64(FeatureLevel.previousRelease.number)

    /// Whether a node of this release runs in a cluster below the previous one's level.
    ///
    /// The peers that it refuses seem to be down.
    public var refusesOlderNodes: Bool {
        newestLevel > Self.oldestLevel
            && nodes.contains { (1..<Self.oldestLevel).contains($0.level) }
    }
}
