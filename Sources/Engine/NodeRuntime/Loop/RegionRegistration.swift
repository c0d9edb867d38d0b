internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Proposes this node's region until the metadata has it.
///
/// The cluster's first such record enables placement.
struct RegionRegistration {
    /// About a second, which is longer than an election and a commit take.
    private static let ticksBetweenProposals = 20

    /// How long the first record waits for members that have never started, so that placement begins with all.
    private static let ticksForUnstartedMembers = 600

    private let region: String
    private var ticksUntilDue = 0
    private var waitedTicks = 0

    init(region: String) { self.region = region }

    mutating func tick(_ shard: Shard) {
        ticksUntilDue -= 1
        let cluster = shard.controlPlane.cluster
        let image = cluster.image
        guard ticksUntilDue <= 0, image.region(of: shard.node) != region,
            image.hasStarted(shard.node),
            cluster.knowsAllNodes, !cluster.isReplaying,
            shard.status(.control)?.leader != nil
        else { return }
        waitedTicks += 1
        guard
            image.isPlacementEnabled || image.haveAllStarted
                || waitedTicks > Self.ticksForUnstartedMembers
        else { return }
        ticksUntilDue = Self.ticksBetweenProposals
        shard.propose(.nodeLocated(shard.node, region: region))
    }
}
