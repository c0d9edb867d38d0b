internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// On the control leader, proposes a random identity until the cluster has one.
struct IdentityAssignment {
    /// About a second, which is longer than a commit takes.
    private static let ticksBetweenProposals = 20

    private var ticksUntilDue = 0

    mutating func tick(_ shard: Shard, random: any RandomSource) {
        ticksUntilDue -= 1
        let cluster = shard.controlPlane.cluster
        let image = cluster.image
        guard ticksUntilDue <= 0, image.identity == nil, image.isFounded, cluster.knowsAllNodes,
            shard.status(.control)?.leader == shard.node
        else { return }
        ticksUntilDue = Self.ticksBetweenProposals
        // The top bit gives each half all of its 16 digits.
        let halves = (0..<2).map { _ in String(random.next() | (1 << 63), radix: 16) }
        shard.propose(.identityAssigned(halves.joined()))
    }
}
