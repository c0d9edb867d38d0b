/// A consumer group's position in one partition.
public struct GroupProgress: Sendable, Equatable {
    public let topic: String
    public let partition: Int32
    public let committed: Int64?

    /// The ID of the member that the partition is assigned to.
    public let member: String?

    /// Nil if the partition is unavailable, or its topic was deleted.
    public internal(set) var end: Int64?

    public var lag: Int64? {
        guard let committed, let end else { return nil }
        return max(0, end - committed)
    }

    /// The partitions that have an owner or a committed offset, in order, and without their ends.
    public static func rows(of group: DescribedGroup, _ offsets: [CommittedOffset]) -> [Self] {
        var owners: [TopicPartition: String] = [:]
        for member in group.members {
            for (topic, partitions) in member.partitions {
                for index in partitions { owners[TopicPartition(topic, index)] = member.id }
            }
        }
        var committed: [TopicPartition: Int64] = [:]
        for offset in offsets {
            committed[TopicPartition(offset.topic, offset.partition)] = offset.offset
        }
        return Set(owners.keys).union(committed.keys)
            .sorted { ($0.topic, $0.index) < ($1.topic, $1.index) }
            .map {
                Self(
                    topic: $0.topic,
                    partition: $0.index,
                    committed: committed[$0],
                    member: owners[$0]
                )
            }
    }
}
