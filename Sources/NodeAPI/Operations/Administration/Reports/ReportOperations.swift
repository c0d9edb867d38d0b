internal import MartletController
internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// Reads the members and the health of all groups, at one moment.
public struct DescribeCluster: AdminOperation {
    public struct Report: Sendable {
        public let id: UInt64
        public let level: Int64
        public let members: [ClusterMember]
        public let nodes: [NodeSummary]
        public let health: HealthSurvey
    }

    public let freshness: MetadataFreshness

    public init(_ freshness: MetadataFreshness) { self.freshness = freshness }

    public var action: String { "DescribeHealth" }

    public func plan(in context: OperationContext) throws -> Plan<Report> {
        try context.requireClusterAdmin()
        let shard = context.node.shard
        guard let health = HealthSurvey(shard, isConnected: context.node.host.isConnected) else {
            throw OperationError(proposal: .noLeader)
        }
        return Plan(
            Report(
                id: context.node.cluster.number,
                level: DescribeUpgradeResponse(shard).level,
                members: context.node.host.members,
                nodes: NodeSummary.all(on: shard),
                health: health
            )
        )
    }
}

extension DescribeUpgradeRequest: AdminOperation {
    public var action: String { "DescribeUpgrade" }
    public var freshness: MetadataFreshness { .local }

    public func plan(in context: OperationContext) throws -> Plan<DescribeUpgradeResponse> {
        try context.requireClusterAdmin()
        return Plan(DescribeUpgradeResponse(context.node.shard))
    }
}

extension ListMovesRequest: AdminOperation {
    public var action: String { "ListMoves" }

    public func plan(in context: OperationContext) throws -> Plan<MoveSurvey> {
        try context.requireClusterAdmin()
        return Plan(MoveSurvey(context.node.shard, context.image))
    }
}

extension DescribeDeletionRequest: AdminOperation {
    public var action: String { "DescribeDeletion" }

    public func plan(in context: OperationContext) throws -> Plan<DeletionSurvey> {
        try context.requireClusterAdmin()
        return Plan(DeletionSurvey(image: context.image))
    }
}

/// The input of a report on paused deletion, which examines every topic and so belongs on a worker.
public struct DeletionSurvey: Sendable {
    let image: MetadataImage

    public var response: DescribeDeletionResponse {
        DescribeDeletionResponse(
            identity: image.identity ?? "",
            reason: image.deletionPause ?? "",
            topics: image.pausedTopics.map {
                PausedTopic(name: $0.name, reason: image.deletionPause(of: $0) ?? "")
            }
        )
    }
}
