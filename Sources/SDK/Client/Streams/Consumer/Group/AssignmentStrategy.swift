/// How the leader of a consumer group distributes partitions among the members.
///
/// A group uses a strategy that all of its members offer. The raw values are the names under which
/// the Java client and librdkafka know them.
public enum AssignmentStrategy: String, Sendable, CaseIterable {
    /// Gives each member a consecutive range of each topic's partitions.
    ///
    /// Topics with equal partition counts are divided alike, which suits joins.
    case range

    /// Deals out the partitions of all topics in turn.
    case roundRobin = "roundrobin"

    /// Balances the partition counts while moving as few partitions as possible.
    ///
    /// A consumer that offers only this strategy rebalances incrementally: it keeps consuming the
    /// partitions that do not move (KIP-429).
    case cooperativeSticky = "cooperative-sticky"
}

/// A group member, as its leader sees it.
struct MemberSubscription: Sendable {
    var id: String
    var instanceID: String?
    var topics: Set<String>

    /// The partitions that the member is still consuming, and the generation of that claim.
    var owned: Set<TopicPartition> = []
    var generation: Int32 = -1
}

extension AssignmentStrategy {
    /// Returns the partitions of each member, by member ID.
    func assign(
        _ partitionCounts: [String: Int],
        to subscriptions: [MemberSubscription]
    ) -> [String: [TopicPartition]] {
        // Static members keep their order, and so their partitions, when their member IDs change.
        let members = subscriptions.sorted {
            ($0.instanceID == nil ? 1 : 0, $0.instanceID ?? $0.id)
                < ($1.instanceID == nil ? 1 : 0, $1.instanceID ?? $1.id)
        }
        let topics = partitionCounts.sorted { $0.key < $1.key }.compactMap { name, count in
            let subscribers = members.indices.filter { members[$0].topics.contains(name) }
            let partitions = (0..<count).map { TopicPartition(topic: name, partition: Int32($0)) }
            return subscribers.isEmpty
                ? nil : SubscribedTopic(partitions: partitions, subscribers: subscribers)
        }
        let shares =
            switch self {
            case .range: Self.ranges(of: topics, memberCount: members.count)
            case .roundRobin: Self.turns(of: topics, memberCount: members.count)
            case .cooperativeSticky: StickyAssignor(topics, members).shares
            }
        return Dictionary(zip(members.map(\.id), shares.map { $0.sorted() })) { first, _ in first }
    }

    private static func ranges(of topics: [SubscribedTopic], memberCount: Int) -> [[TopicPartition]]
    {
        var shares = [[TopicPartition]](repeating: [], count: memberCount)
        for topic in topics {
            var remaining = topic.partitions[...]
            let (each, extra) = remaining.count
                .quotientAndRemainder(dividingBy: topic.subscribers.count)
            for (rank, member) in topic.subscribers.enumerated() {
                let count = each + (rank < extra ? 1 : 0)
                shares[member] += remaining.prefix(count)
                remaining = remaining.dropFirst(count)
            }
        }
        return shares
    }

    private static func turns(of topics: [SubscribedTopic], memberCount: Int) -> [[TopicPartition]]
    {
        var shares = [[TopicPartition]](repeating: [], count: memberCount)
        var previous = -1
        for topic in topics {
            for partition in topic.partitions {
                previous = topic.subscribers.first { $0 > previous } ?? topic.subscribers[0]
                shares[previous].append(partition)
            }
        }
        return shares
    }
}

/// A topic's partitions, and the ascending indices of its subscribers, of which there is at least one.
struct SubscribedTopic {
    var partitions: [TopicPartition]
    var subscribers: [Int]
}
