public import Model

// Topics, and the groups of their partitions.
extension MetadataImage {
    public func topic(named name: String) -> TopicRecord? {
        let place = topics.place(of: name, by: \.name)
        return place < topics.count && topics[place].name == name ? topics[place] : nil
    }

    public func topic(_ id: TopicID) -> TopicRecord? { topics.first { $0.id == id } }

    public var partitionCount: Int { topics.reduce(0) { $0 + $1.partitions.count } }

    /// One of the groups that are on some of the members.
    public func replicatedGroup(_ id: GroupID) -> ReplicatedGroup? {
        for topic in topics {
            if let found = topic.partitions.first(where: { $0.group == id }) { return found }
        }
        return coordinators.first { $0.group == id }
    }

    /// All partitions and coordinators: the groups that are placed on a subset of the members.
    public var placedGroups: [ReplicatedGroup] { topics.flatMap(\.partitions) + coordinators }

    mutating func updatePlacedGroups(_ update: (inout ReplicatedGroup) -> Void) {
        for var topic in topics {
            for place in topic.partitions.indices { update(&topic.partitions[place]) }
            put(topic)
        }
        for place in coordinators.indices { update(&coordinators[place]) }
    }

    mutating func put(_ topic: TopicRecord) {
        loads.add(topic.partitions)
        let place = topics.place(of: topic.name, by: \.name)
        if place < topics.count, topics[place].name == topic.name {
            loads.remove(topics[place].partitions)
            topics[place] = topic
        } else {
            topics.insert(topic, at: place)
        }
    }

    mutating func drop(_ topic: TopicRecord) {
        loads.remove(topic.partitions)
        topics.removeAll { $0.name == topic.name }
    }
}
