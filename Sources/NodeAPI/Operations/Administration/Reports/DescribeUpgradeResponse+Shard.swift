internal import MartletController
public import MartletGroups
public import MartletModel

extension DescribeUpgradeResponse {
    /// The feature levels as the home shard knows them.
    public init(_ shard: Shard) {
        let image = shard.metadata ?? MetadataImage()
        let cluster = shard.controlPlane.cluster
        // Such levels may be from before an upgrade that this node has missed.
        let isStale = cluster.awaitsUpgrade && !cluster.isTooOld
        let nodes = image.members.map { member in
            NodeLevelSummary(
                id: member.id.number,
                level: isStale ? 0 : Int64(image.node(member.id)?.level.number ?? 0),
                supportedLevel: Int64(
                    shard.controlPlane.upgrade.supportedLevel(of: member.id)?.number ?? 0
                ),
                isDown: shard.isDown(member.id)
            )
        }
        // Clients wait for the newest level, and placement begins a moment after the last registration.
        let ceiling = FeatureLevel.newest.number - (image.isPlacementEnabled ? 0 : 1)
        let common = min(cluster.commonLevel, image.level ?? .newest)
        let level = Int64(min(common.number, ceiling))
        self.init(
            level: level,
            newestLevel: max(level, nodes.map(\.supportedLevel).max() ?? 0),
            nodes: nodes
        )
    }
}
