internal import MartletController
public import MartletGroups
public import MartletModel

/// The inputs of a health report, copied on the home shard so that a worker can evaluate them.
public struct HealthSurvey: Sendable {
    private static let blockedListedMax = 20

    private let source: NodeID
    private let image: MetadataImage
    private var observed: GroupObservations
    private var unobservedKeyspaces: Slice<SortedRecords<KeyspaceRecord>>
    private var unobservedTopics: Slice<SortedRecords<TopicRecord>>

    /// The keyspaces that a node has no memory for.
    private let blocked: [(group: GroupID, node: NodeID)]

    /// Nil while this node cannot tell who may see the report.
    ///
    /// A closed connection shows a dead member seconds before its missing heartbeats do.
    public init?(_ shard: Shard, isConnected: (NodeID) -> Bool) {
        self.init(withoutGroups: shard, isConnected: isConnected)
        _ = observe(.max, on: shard)
    }

    /// Starts a survey that is complete once `observe` returns true.
    public init?(withoutGroups shard: Shard, isConnected: (NodeID) -> Bool) {
        // A replica that is empty or damaged does not know whether authentication is enabled.
        guard let users = shard.status(.defaultKeyspace), !users.isDamaged,
            users.appliedIndex > .zero, let image = shard.metadata, image.isFounded
        else { return nil }
        var blocked: [(group: GroupID, node: NodeID)] = []
        if let (moves, members) = shard.keyspaces.memory?.blocked {
            for node in members where image.hasStarted(node) {
                blocked.append((.defaultKeyspace, node))
            }
            for (group, nodes) in moves { for node in nodes { blocked.append((group, node)) } }
        }
        self.blocked = blocked.sorted { ($0.group, $0.node) < ($1.group, $1.node) }
        source = shard.node
        self.image = image
        (unobservedKeyspaces, unobservedTopics) = (image.keyspaces[...], image.topics[...])
        observed = GroupObservations(
            down: image.members.map(\.id).filter {
                $0 != shard.node && (shard.isDown($0) || !isConnected($0) || !image.hasStarted($0))
            },
            dead: shard.controlPlane.monitor.observations.dead
        )
        observed.impaired = shard.controlPlane.impairments.nodesByGroup
        if let control = shard.members(.control) {
            observed.controlVoterSets = [control.voters, control.outgoingVoters].filter {
                !$0.isEmpty
            }
        }
    }

    /// Observes about `groupCount` more groups, and returns whether all have been observed.
    public mutating func observe(_ groupCount: Int, on shard: Shard) -> Bool {
        var remaining = groupCount
        while remaining > 0 {
            if let keyspace = unobservedKeyspaces.popFirst() {
                observeLeader(of: keyspace.group, on: shard)
                if let placed = keyspace.placed { observeReplicas(of: placed, on: shard) }
                remaining -= 1
            } else if let topic = unobservedTopics.popFirst() {
                observe(topic.partitions, on: shard)
                remaining -= topic.partitions.count
            } else {
                observeLeader(of: .control, on: shard)
                observeLeader(of: .defaultKeyspace, on: shard)
                observe(image.coordinators, on: shard)
                return true
            }
        }
        return false
    }

    private mutating func observe(_ groups: [ReplicatedGroup], on shard: Shard) {
        for group in groups {
            observeLeader(of: group.group, on: shard)
            observeReplicas(of: group, on: shard)
        }
    }

    private mutating func observeLeader(of group: GroupID, on shard: Shard) {
        if shard.leader(of: group) == nil { observed.leaderlessGroups.insert(group) }
    }

    private mutating func observeReplicas(of group: ReplicatedGroup, on shard: Shard) {
        let inSync = shard.inSyncReplicas(of: group)
        if inSync != group.establishedReplicas { observed.inSyncExceptions[group.group] = inSync }
    }

    public var response: DescribeHealthResponse {
        let health = ClusterHealth(image, observed)
        let shortages = blocked.prefix(Self.blockedListedMax).map { group, node in
            let name = image.node(node)?.name ?? node.hex
            return ViolationSummary(
                name: image.name(of: group),
                problem:
                    "waits for memory on \(name): raise its --memory, or delete keys and compact"
            )
        }
        return DescribeHealthResponse(
            source: source.number,
            groups: Int64(health.groupCount),
            leaderless: Int64(health.leaderlessCount),
            underReplicated: Int64(health.underReplicatedCount),
            unhealthy: health.leaderless.map { summary(of: $0, isLeaderless: true) }
                + health.underReplicated.map { summary(of: $0, isLeaderless: false) },
            violationCount: Int64(health.violationCount + blocked.count),
            violations: shortages
                + health.violations.map {
                    ViolationSummary(name: image.name(of: $0.group), problem: $0.rule.text)
                },
            nodes: health.members.map {
                StopSafetySummary(
                    id: $0.id.number,
                    isDown: $0.isDown,
                    groupsAtRisk: Int64($0.groupsAtRisk.count),
                    examples: $0.groupsAtRisk.examples.map(image.name(of:))
                )
            }
        )
    }

    private func summary(
        of group: ClusterHealth.UnhealthyGroup,
        isLeaderless: Bool
    ) -> UnhealthyGroupSummary {
        UnhealthyGroupSummary(
            name: image.name(of: group.group),
            group: group.group.number,
            isLeaderless: isLeaderless,
            inSync: Int64(group.inSyncCount),
            desired: Int64(group.desiredCount),
            missing: group.missing.map(\.number)
        )
    }
}
