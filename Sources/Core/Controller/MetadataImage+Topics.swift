public import MartletModel

// Topics, and the groups of their partitions.
extension MetadataImage {
    /// Sorted by name, including those in the trash.
    public var topics: SortedRecords<TopicRecord> { topicTable.byName }

    public func topic(named name: String) -> TopicRecord? { topics[key: name] }

    public func topic(_ id: TopicID) -> TopicRecord? { topicTable[id] }

    public func topic(coordinatorKey key: String) -> TopicRecord? {
        topicTable[coordinatorKey: key]
    }

    public var partitionCount: Int { topicTotals.all.partitions }

    /// Returns the partition that a group holds; nil for any other group.
    public func partition(of group: GroupID) -> (topic: TopicRecord, partition: Int)? {
        topicTable.partition(of: group)
    }

    /// One of the groups that are on some of the members.
    public func replicatedGroup(_ id: GroupID) -> ReplicatedGroup? {
        partition(of: id).map { $0.partitions[$1] } ?? keyspace(of: id)?.placed
            ?? coordinators.first { $0.group == id }
    }

    /// The groups that are on a subset of the members: partitions, coordinators and some keyspaces.
    public var placedGroups: [ReplicatedGroup] {
        topics.flatMap(\.partitions) + coordinators + keyspaceTable.placedGroups
    }

    /// A node's share of the placed groups of one kind.
    func load(of kind: GroupKind, on node: NodeID) -> ReplicaLoads.Load {
        guard kind != .keyspace else { return keyspaceTable.loads[node] }
        let holds = coordinators.count { $0.replicas.contains(node) }
        let leads = coordinators.count { $0.replicas.first == node }
        return kind == .coordinator
            ? .init(leads: leads, holds: holds)
            : .init(leads: loads[node].leads - leads, holds: loads[node].holds - holds)
    }

    /// Changes one placed group of any kind.
    mutating func update(_ group: GroupID, _ change: (inout ReplicatedGroup) -> Void) {
        if let (topic, partition) = partition(of: group) {
            _ = update(partition, of: topic, change)
        } else if var keyspace = keyspace(of: group), var placed = keyspace.placed {
            change(&placed)
            keyspace.placed = placed
            put(keyspace)
        } else if let index = coordinators.firstIndex(where: { $0.group == group }) {
            change(&coordinators[index])
        }
    }

    mutating func updatePlacedGroups(_ update: (inout ReplicatedGroup) -> Void) {
        for former in topics {
            var topic = former
            for position in topic.partitions.indices { update(&topic.partitions[position]) }
            if topic != former { put(topic) }
        }
        for position in coordinators.indices { update(&coordinators[position]) }
        for former in keyspaceTable.placedGroups {
            var group = former
            update(&group)
            if group != former { self.update(group.group) { $0 = group } }
        }
    }

    public mutating func put(_ topic: TopicRecord) {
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
