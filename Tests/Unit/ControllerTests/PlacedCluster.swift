import MartletController
import MartletModel
import Testing

/// A controller with placement enabled, whose moves finish as soon as the test says so.
struct PlacedCluster {
    var controller = Controller()
    var observations = ClusterObservations()

    /// The replicas that all moves so far have copied.
    private(set) var copies = 0
    private var lastNode: UInt64 = 0
    private var lastTopic: UInt64 = 0

    /// One node per character of `racks`; `-` is a node without a rack.
    init(_ racks: String, regions: String = "") {
        apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        add(racks, regions: regions)
    }

    var image: MetadataImage { controller.image }
    var plan: PlacementPlan { PlacementPlanner.plan(image, observations) }
    var partitions: [ReplicatedGroup] { image.topics.flatMap(\.partitions) }

    @discardableResult
    mutating func apply(_ record: ClusterRecord) -> MetadataDelta { controller.apply(record) }

    mutating func add(_ racks: String, regions: String = "") {
        for (index, rack) in racks.enumerated() {
            lastNode += 1
            let id = NodeID(lastNode)
            var record = NodeRecord(id: id, name: "n\(lastNode)", peerAddress: "", clientURLs: [])
            record.kafkaAddress = "kafka:\(lastNode)"
            record.rack = rack == "-" ? "" : String(rack)
            apply(.memberAdded(MemberRecord(id: id, peerURLs: [])))
            apply(.nodeRegistered(record))
            apply(.nodeLocated(id, region: String(regions.dropFirst(index).prefix(1))))
        }
    }

    @discardableResult
    mutating func createTopic(
        _ partitions: Int,
        replicas: Int = 3,
        name: String? = nil,
        at placement: [[UInt64]] = [],
        _ settings: [String: String] = [:]
    ) -> MetadataDelta {
        lastTopic += 1
        let creation = TopicCreation(
            name: name ?? "t\(lastTopic)",
            id: TopicID(high: 1, low: lastTopic),
            partitionCount: partitions,
            replicationFactor: replicas,
            placement: placement.map { $0.map { NodeID($0) } },
            settings: settings.map { TopicSetting(name: $0, value: $1) }
        )
        return apply(.topicCreated(creation))
    }

    @discardableResult
    mutating func configure(_ topic: String, _ name: String, _ value: String) -> MetadataDelta {
        apply(
            .topicConfigured(
                topic: topic,
                settings: [TopicSetting(name: name, value: value)],
                removed: []
            )
        )
    }

    mutating func set(_ name: String, _ value: String) {
        apply(
            .clusterConfigured(
                ClusterConfigChange(settings: [TopicSetting(name: name, value: value)])
            )
        )
    }

    mutating func kill(_ nodes: UInt64..., isDead: Bool = true) {
        observations.down += nodes.map { NodeID($0) }
        if isDead { observations.dead += nodes.map { NodeID($0) } }
    }

    /// Plans again before every batch, as a cluster with constant leader changes would, until nothing is left.
    mutating func settle(sourceLocation: SourceLocation = #_sourceLocation) {
        for _ in 0..<300 {
            concludeMoves()
            let plan = plan
            guard !plan.isEmpty else { return }
            if let voters = plan.controlVoters { apply(.controlVotersChosen(voters)) }
            var scheduler = MoveScheduler(plan)
            let batch = scheduler.nextBatch(in: image).map(\.move)
            for move in batch {
                let (before, after) = (liveCount(move.from), liveCount(move.to))
                let keepsTolerance =
                    after >= before || move.to.count < move.from.count && after == move.to.count
                #expect(keepsTolerance, "\(move)", sourceLocation: sourceLocation)
                copies += move.arriving.count
            }
            apply(.movesStarted(batch))
        }
        Issue.record("the planner does not come to rest: \(plan)", sourceLocation: sourceLocation)
    }

    /// Finishes the moves whose arriving nodes are up.
    mutating func concludeMoves() {
        for group in image.placedGroups where liveCount(group.arriving) == group.arriving.count {
            if let change = group.moves.current {
                apply(.moveConcluded(group.group, change: change))
            }
        }
    }

    /// By voting member, in ID order.
    func replicaCounts(_ groups: [ReplicatedGroup]? = nil) -> [Int] {
        let groups = groups ?? partitions
        return image.votingMembers.map { node in groups.count { $0.replicas.contains(node) } }
    }

    func leaderCounts(_ groups: [ReplicatedGroup]? = nil) -> [Int] {
        let groups = groups ?? partitions
        return image.votingMembers.map { node in groups.count { $0.replicas.first == node } }
    }

    /// The racks of the nodes, sorted.
    func racks(_ nodes: [NodeID]) -> String {
        nodes.compactMap { image.node($0)?.rack }.sorted().joined()
    }

    private func liveCount(_ nodes: [NodeID]) -> Int {
        nodes.count { !observations.down.contains($0) }
    }
}
