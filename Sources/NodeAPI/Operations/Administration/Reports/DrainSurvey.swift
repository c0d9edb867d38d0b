public import MartletController
public import MartletGroups
public import MartletModel

/// The inputs of a drain's progress report, copied on the home shard so that a worker can plan.
public struct DrainSurvey: Sendable {
    private let node: NodeID
    private let image: MetadataImage
    private let observations: ClusterObservations
    private let led: [GroupID]

    public init(of node: NodeID, _ shard: Shard, _ image: MetadataImage) {
        self.node = node
        self.image = image
        observations = shard.observations
        led = (image.groupsOnEveryMember + image.placedGroups(on: node).map(\.group))
            .filter { shard.leader(of: $0)?.node == node }
    }

    public var response: DescribeDrainResponse {
        guard image.isDrained(node) else { return DescribeDrainResponse() }
        let status = DrainStatus(of: node, in: image, observations, led: led)
        return DescribeDrainResponse(
            isDrained: true,
            isPaused: BalancerSettings(image).isPaused,
            moving: Int64(status.movingCount),
            stalled: Int64(status.stalledCount),
            planned: Int64(status.plannedCount),
            staying: status.staying.map { obstacle, groups in
                StayingReplicas(
                    reason: obstacle.text,
                    count: Int64(groups.count),
                    examples: groups.examples.map(image.name(of:))
                )
            },
            leaderships: Int64(status.leadershipCount)
        )
    }
}

extension MetadataImage {
    /// The groups that are not among `placedGroups`.
    fileprivate var groupsOnEveryMember: [GroupID] {
        [.control, .defaultKeyspace]
            + keyspaces.filter { $0.placed == nil && $0.group != .defaultKeyspace }.map(\.group)
    }
}
