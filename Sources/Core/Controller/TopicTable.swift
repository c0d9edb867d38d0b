internal import MartletModel

extension TopicRecord: KeyedRecord {
    public var key: String { name }
}

extension KeyspaceRecord: KeyedRecord {
    public var key: String { name }
}

/// The cluster's topics, indexed by name, by ID and by the groups of their partitions.
///
/// The indexes are functions of the topics, so equal topics make equal tables.
struct TopicTable: Sendable, Equatable {
    private struct Alias<Key: Comparable & Sendable>: KeyedRecord {
        var key: Key
        var topic: String
    }

    /// Consecutive partitions of one topic that have consecutive groups, from `key` on.
    private struct GroupRun: KeyedRecord {
        var key: GroupID
        var topic: String
        var partitions: Range<Int>
    }

    private(set) var byName: SortedRecords<TopicRecord> = []
    private var byID: SortedRecords<Alias<TopicID>> = []
    private var byPinnedKey: SortedRecords<Alias<String>> = []
    private var byGroup: SortedRecords<GroupRun> = []
    private(set) var totals = TenantTotals()

    subscript(id: TopicID) -> TopicRecord? { byID[key: id].flatMap { byName[key: $0.topic] } }

    var withPinnedKeys: [TopicRecord] { byPinnedKey.compactMap { byName[key: $0.topic] } }

    subscript(coordinatorKey key: String) -> TopicRecord? {
        let topic = byName[key: byPinnedKey[key: key]?.topic ?? key]
        return topic?.coordinatorKey == key ? topic : nil
    }

    func partition(of group: GroupID) -> (topic: TopicRecord, partition: Int)? {
        guard let run = byGroup.last(atOrBefore: group),
            group.number - run.key.number < run.partitions.count, let topic = byName[key: run.topic]
        else { return nil }
        return (topic, run.partitions.lowerBound + Int(group.number - run.key.number))
    }

    /// Inserts a topic, or replaces the one with its name, which is returned.
    mutating func put(_ topic: TopicRecord) -> TopicRecord? {
        let former = remove(topic.name)
        byName.put(topic)
        byID.put(Alias(key: topic.id, topic: topic.name))
        if let key = topic.pinnedKey { byPinnedKey.put(Alias(key: key, topic: topic.name)) }
        for run in Self.runs(of: topic) { byGroup.put(run) }
        totals.add(topic.totals, of: topic.name)
        return former
    }

    /// Replaces a topic with one that has the same ID and groups, which the indexes need not follow.
    mutating func update(_ topic: TopicRecord) {
        if let old = byName[key: topic.name] { totals.add(old.totals, of: old.name, times: -1) }
        byName.put(topic)
        totals.add(topic.totals, of: topic.name)
    }

    mutating func remove(_ name: String) -> TopicRecord? {
        guard let topic = byName[key: name] else { return nil }
        byName.remove(name)
        byID.remove(topic.id)
        if let key = topic.pinnedKey { byPinnedKey.remove(key) }
        for run in Self.runs(of: topic) { byGroup.remove(run.key) }
        totals.add(topic.totals, of: name, times: -1)
        return topic
    }

    private static func runs(of topic: TopicRecord) -> [GroupRun] {
        let groups = topic.partitions.map(\.group)
        let starts = groups.indices.filter {
            $0 == 0 || groups[$0] < groups[$0 - 1] || groups[$0].number - groups[$0 - 1].number != 1
        }
        return zip(starts, starts.dropFirst() + [groups.count]).map { start, end in
            GroupRun(key: groups[start], topic: topic.name, partitions: start..<end)
        }
    }
}
