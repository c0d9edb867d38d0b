internal import MartletModel

// Topics that come, grow and go. As with keyspaces, what is asked for is a name; groups and places
// follow from the image alone.
extension Controller {
    mutating func createTopic(_ creation: TopicCreation, hints: PlacementHints) -> MetadataDelta {
        guard image.isValid(storedName: creation.name, TopicName.isSound) else {
            return .refused(.topicNameMalformed(creation.name))
        }
        guard image.topic(named: creation.name) == nil, image.topic(creation.id) == nil else {
            return .refused(.topicExists(creation.name))
        }
        guard image.isFounded else { return .refused(.notFounded) }
        guard image.topics.count < Limits.topicsMax else {
            return .refused(.tooManyTopics(limit: Limits.topicsMax))
        }
        if let refusal = objection(
            toPartitions: creation.partitionCount,
            of: creation.name,
            besides: 0
        ) {
            return .refused(refusal)
        }
        let voters = image.stayingVoters.count
        guard creation.replicationFactor >= 1, creation.replicationFactor <= voters else {
            return .refused(.tooFewMembers(voters, wanted: creation.replicationFactor))
        }
        let replicas = creation.replicationFactor
        guard canPlace(creation.partitionCount, on: replicas, at: creation.placement) else {
            return .refused(.placementUnsound)
        }
        guard creation.settings.count <= Limits.topicSettingsMax else {
            return .refused(.tooManyTopicSettings(limit: Limits.topicSettingsMax))
        }
        var topic = TopicRecord(name: creation.name, id: creation.id, partitions: [])
        topic.replicationFactor = image.isPlacementEnabled ? replicas : nil
        store(creation.settings, in: &topic)
        if let error = image.confine(&topic) { return .refused(.tenancy(error)) }
        if let problem = problem(with: topic, at: creation.placement) {
            return .refused(.placement(problem))
        }
        topic.partitions = takeGroups(
            creation.partitionCount,
            of: .partition,
            topic.policy,
            on: replicas,
            at: creation.placement,
            hints: hints
        )
        if image.topic(coordinatorKey: topic.name) != nil {
            topic.pinnedKey = Trash.mark(topic.name, image.lastGroup.number)
        }
        image.put(topic)
        return .topic(topic, addedFrom: 0)
    }

    mutating func dropTopic(_ name: String) -> MetadataDelta {
        guard let topic = image.topic(named: name) else {
            return .refused(.topicNotFound(name))
        }
        image.drop(topic)
        return .topicDropped(topic)
    }

    /// The new partitions are on as many members as the first.
    mutating func addPartitions(
        to name: String,
        upTo count: Int,
        _ placement: [[NodeID]],
        hints: PlacementHints
    ) -> MetadataDelta {
        guard var topic = image.topic(named: name) else {
            return .refused(.topicNotFound(name))
        }
        let first = topic.partitions.count
        guard count > first else { return .refused(.partitionsNotMore(first)) }
        if let refusal = objection(toPartitions: count, of: name, besides: first) {
            return .refused(refusal)
        }
        let voters = image.stayingVoters.count
        let replicas = min(topic.partitions.first?.replicas.count ?? 1, voters)
        let factors = [replicas, topic.replicationFactor ?? replicas]
        guard factors.contains(where: { canPlace(count - first, on: $0, at: placement) }) else {
            return .refused(.placementUnsound)
        }
        // A cluster that has shrunk below the factor gives the new partitions what it can, like the old ones.
        var bounded = topic
        bounded.replicationFactor = topic.replicationFactor.map { min($0, voters) }
        if let problem = problem(with: bounded, at: placement) {
            return .refused(.placement(problem))
        }
        topic.partitions += takeGroups(
            count - first,
            of: .partition,
            topic.policy,
            on: replicas,
            at: placement,
            hints: hints
        )
        image.put(topic)
        return .topic(topic, addedFrom: first)
    }

    mutating func configureTopic(
        _ name: String,
        _ settings: [TopicSetting],
        removing removed: [String]
    ) -> MetadataDelta {
        guard var topic = image.topic(named: name) else {
            return .refused(.topicNotFound(name))
        }
        let former = topic.policy
        topic.settings.removeAll { removed.contains($0.name) }
        if removed.contains(PlacementPolicy.replicasSetting) { topic.replicationFactor = nil }
        store(settings, in: &topic)
        if let error = image.confine(&topic) { return .refused(.tenancy(error)) }
        if topic.policy != former, let problem = image.problem(with: topic.policy, for: .partition)
        {
            return .refused(.placement(problem))
        }
        if (settings.map(\.name) + removed).contains(PlacementPolicy.replicasSetting) {
            for index in topic.partitions.indices { topic.partitions[index].assignedCount = nil }
        }
        guard topic.settings.count <= Limits.topicSettingsMax else {
            return .refused(.tooManyTopicSettings(limit: Limits.topicSettingsMax))
        }
        image.put(topic)
        return .topicConfigured(topic)
    }

    /// The groups that keep consumers' offsets and transactions; asked for a second time they are
    /// there.
    mutating func foundCoordinators(hints: PlacementHints) -> MetadataDelta {
        guard image.isFounded else { return .refused(.notFounded) }
        guard image.coordinators.isEmpty else { return .unchanged }
        let replicas = min(Limits.coordinatorReplicas, image.stayingVoters.count)
        if image.isPlacementEnabled, let problem = image.problem(with: .init(), for: .coordinator) {
            return .refused(.placement(problem))
        }
        image.coordinators = takeGroups(
            Limits.coordinators,
            of: .coordinator,
            PlacementPolicy(),
            on: replicas,
            hints: hints
        )
        return .coordinators(image.coordinators)
    }

    /// The replication factor is not kept among the settings, which tools copy to other Kafka clusters.
    private func store(_ settings: [TopicSetting], in topic: inout TopicRecord) {
        for setting in settings {
            if setting.name == PlacementPolicy.replicasSetting {
                topic.replicationFactor = Int(setting.value).map { max(1, $0) }
            } else {
                topic.settings.put(setting, by: \.name)
            }
        }
    }

    /// Nil if new partitions of the topic can be placed.
    private func problem(with topic: TopicRecord, at placement: [[NodeID]]) -> PlacementProblem? {
        let policy = topic.policy
        guard image.isPlacementEnabled || policy != PlacementPolicy() else { return nil }
        return image.problem(with: policy, for: .partition)
            ?? image.problem(assigning: placement.flatMap(\.self), under: policy)
    }

    /// Creates groups on the nodes in `placement`, or else by `policy`.
    ///
    /// Until placement is enabled, each gets `replicas` nodes instead.
    private mutating func takeGroups(
        _ count: Int,
        of kind: GroupKind,
        _ policy: PlacementPolicy,
        on replicas: Int,
        at placement: [[NodeID]] = [],
        hints: PlacementHints
    ) -> [ReplicatedGroup] {
        guard placement.isEmpty else {
            return placement.map { nodes in
                var group = ReplicatedGroup(group: image.takeGroup(), founders: nodes)
                group.assignedCount = image.isPlacementEnabled ? nodes.count : nil
                return group
            }
        }
        guard image.isPlacementEnabled else {
            var planner = ReplicaPlanner(image, down: hints.down, capacities: hints.capacities)
            return (0..<count).map { _ in
                ReplicatedGroup(group: image.takeGroup(), founders: planner.place(on: replicas))
            }
        }
        let topology = Topology(image, down: hints.down)
        let rule = GroupRule(kind, policy, in: topology)
        var placer = ReplicaPlacer(kind, image, topology, hints: hints)
        return (0..<count).map { _ in
            let group = image.takeGroup()
            return ReplicatedGroup(group: group, founders: placer.place(group, by: rule))
        }
    }

    private func canPlace(_ count: Int, on replicas: Int, at placement: [[NodeID]]) -> Bool {
        placement.isEmpty
            || placement.count == count
                && placement.allSatisfy { $0.count == replicas && image.canPlace(on: $0) }
    }

    private func objection(
        toPartitions count: Int,
        of topic: String,
        besides present: Int
    ) -> MetadataRefusal? {
        guard (1...Limits.partitionsOfTopicMax).contains(count) else {
            return .partitionCountOutOfRange(limit: Limits.partitionsOfTopicMax)
        }
        guard image.partitionCount + count - present <= Limits.partitionsMax else {
            return .tooManyPartitions(limit: Limits.partitionsMax)
        }
        return image.quotaError(addingPartitions: count - present, to: topic).map { .tenancy($0) }
    }
}

extension MetadataImage {
    /// A member has gone: what it held goes to those that hold the fewest.
    mutating func replaceReplicas(of node: NodeID) {
        var planner = ReplicaPlanner(self)
        for topic in topics where topic.partitions.contains(where: { $0.holders.contains(node) }) {
            var topic = topic
            for place in topic.partitions.indices {
                planner.replace(node, in: &topic.partitions[place].replicas)
                topic.partitions[place].moves.forget(node)
            }
            put(topic)
        }
        for place in coordinators.indices {
            planner.replace(node, in: &coordinators[place].replicas)
        }
        // Only a forced recovery or a late record finds placed keyspaces; the reconciler refills them.
        for group in keyspaceTable.placedGroups where group.replicas.contains(node) {
            let rest = group.replicas.filter { $0 != node }
            let target = rest.isEmpty ? planner.replicas(of: group, without: node) : rest
            update(group.group) { $0.move(to: target) }
        }
    }
}
