public import Model

// Topics, and the groups of their partitions.
extension MetadataImage {
    /// Sorted by name.
    public var topics: SortedRecords<TopicRecord> { topicTable.byName }

    public func topic(named name: String) -> TopicRecord? { topics[key: name] }

    public func topic(_ id: TopicID) -> TopicRecord? { topicTable[id] }

    public var partitionCount: Int { topicTable.partitionCount }

    /// Returns the partition that a group holds; nil for any other group.
    public func partition(of group: GroupID) -> (topic: TopicRecord, partition: Int)? {
        topicTable.partition(of: group)
    }

    /// One of the groups that are on some of the members.
    public func replicatedGroup(_ id: GroupID) -> ReplicatedGroup? {
        partition(of: id).map { $0.partitions[$1] } ?? coordinators.first { $0.group == id }
    }

    /// All partitions and coordinators: the groups that are placed on a subset of the members.
    public var placedGroups: [ReplicatedGroup] { topics.flatMap(\.partitions) + coordinators }

    mutating func updatePlacedGroups(_ update: (inout ReplicatedGroup) -> Void) {
        for former in topics {
            var topic = former
            for place in topic.partitions.indices { update(&topic.partitions[place]) }
            if topic != former { put(topic) }
        }
        for place in coordinators.indices { update(&coordinators[place]) }
    }

    mutating func put(_ topic: TopicRecord) {
        loads.add(topic.partitions)
        loads.remove(topicTable.put(topic)?.partitions ?? [])
    }

    /// Changes the replicas of one partition of a current topic, and returns the topic.
    mutating func update(
        _ partition: Int,
        of topic: TopicRecord,
        _ change: (inout ReplicatedGroup) -> Void
    ) -> TopicRecord {
        var topic = topic
        loads.remove([topic.partitions[partition]])
        change(&topic.partitions[partition])
        loads.add([topic.partitions[partition]])
        topicTable.update(topic)
        return topic
    }

    mutating func drop(_ topic: TopicRecord) {
        loads.remove(topicTable.remove(topic.name)?.partitions ?? [])
    }
}
