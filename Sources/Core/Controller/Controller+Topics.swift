internal import Model

// Topics that come, grow and go. As with keyspaces, what is asked for is a name; groups and places
// follow from the image alone.
extension Controller {
    mutating func createTopic(_ creation: TopicCreation, hints: PlacementHints) -> MetadataDelta {
        guard TopicName.isSound(creation.name) else {
            return .refused(.topicNameMalformed(creation.name))
        }
        guard image.topic(named: creation.name) == nil, image.topic(creation.id) == nil else {
            return .refused(.topicExists(creation.name))
        }
        guard image.isFounded else { return .refused(.notFounded) }
        guard image.topics.count < Limits.topicsMax else {
            return .refused(.tooManyTopics(limit: Limits.topicsMax))
        }
        if let refusal = objection(toPartitions: creation.partitionCount, besides: 0) {
            return .refused(refusal)
        }
        let voters = image.stayingVoters.count
        guard (1...voters).contains(creation.replicationFactor) else {
            return .refused(.tooFewMembers(voters, wanted: creation.replicationFactor))
        }
        let replicas = creation.replicationFactor
        guard canPlace(creation.partitionCount, on: replicas, at: creation.placement) else {
            return .refused(.placementUnsound)
        }
        guard creation.settings.count <= Limits.topicSettingsMax else {
            return .refused(.tooManyTopicSettings(limit: Limits.topicSettingsMax))
        }
        var topic = TopicRecord(
            name: creation.name,
            id: creation.id,
            partitions: takeGroups(
                creation.partitionCount,
                on: replicas,
                at: creation.placement,
                hints: hints
            )
        )
        for setting in creation.settings { topic.settings.put(setting, by: \.name) }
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
        if let refusal = objection(toPartitions: count, besides: first) {
            return .refused(refusal)
        }
        let voters = image.stayingVoters.count
        let replicas = min(topic.partitions.first?.replicas.count ?? 1, voters)
        guard canPlace(count - first, on: replicas, at: placement) else {
            return .refused(.placementUnsound)
        }
        topic.partitions += takeGroups(count - first, on: replicas, at: placement, hints: hints)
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
        topic.settings.removeAll { removed.contains($0.name) }
        for setting in settings { topic.settings.put(setting, by: \.name) }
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
        image.coordinators = takeGroups(Limits.coordinators, on: replicas, hints: hints)
        return .coordinators(image.coordinators)
    }

    /// Where there is room, if no placement is given.
    private mutating func takeGroups(
        _ count: Int,
        on replicas: Int,
        at placement: [[NodeID]] = [],
        hints: PlacementHints
    ) -> [ReplicatedGroup] {
        var planner = ReplicaPlanner(image, down: hints.down, capacities: hints.capacities)
        return (0..<count).map { place in
            ReplicatedGroup(
                group: image.takeGroup(),
                founders: placement.isEmpty ? planner.place(on: replicas) : placement[place]
            )
        }
    }

    private func canPlace(_ count: Int, on replicas: Int, at placement: [[NodeID]]) -> Bool {
        placement.isEmpty
            || placement.count == count
                && placement.allSatisfy { $0.count == replicas && image.canPlace(on: $0) }
    }

    private func objection(toPartitions count: Int, besides present: Int) -> MetadataRefusal? {
        guard (1...Limits.partitionsOfTopicMax).contains(count) else {
            return .partitionCountOutOfRange(limit: Limits.partitionsOfTopicMax)
        }
        guard image.partitionCount + count - present <= Limits.partitionsMax else {
            return .tooManyPartitions(limit: Limits.partitionsMax)
        }
        return nil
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
    }
}
