internal import MartletKafkaWire

/// A consumer group's position in one partition.
public struct GroupProgress: Sendable, Equatable {
    public let topic: String
    public let partition: Int32
    public let committed: Int64?

    /// The ID of the member that the partition is assigned to.
    public let member: String?

    /// Nil if the partition is unavailable, or its topic was deleted.
    public fileprivate(set) var end: Int64?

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

extension KafkaClient {
    /// Adds the partitions' end offsets to the rows of several groups, with one request per leader.
    public func addEnds(
        to groups: [[GroupProgress]]
    ) async throws(KafkaClientError) -> [[GroupProgress]] {
        let topics = try await metadata(of: Set(groups.joined().map(\.topic)).sorted()).topics
        let ends = await availableOffsets(of: .end, in: topics)
        return groups.map { rows in
            rows.map { row in
                var row = row
                row.end = ends[TopicPartition(row.topic, row.partition)]
                return row
            }
        }
    }
}
