internal import MartletKafkaWire
internal import MartletModel

/// The offset at which a group resumes in a partition.
public struct CommittedOffset: Sendable, Equatable {
    public var topic: String
    public var partition: Int32
    public var offset: Int64

    public init(topic: String, partition: Int32, offset: Int64) {
        self.topic = topic
        self.partition = partition
        self.offset = offset
    }
}

extension OffsetFetchResponse {
    var committed: [CommittedOffset] {
        topics.flatMap { topic in
            topic.partitions.filter { $0.committedOffset >= 0 }.map {
                CommittedOffset(
                    topic: topic.name.text,
                    partition: $0.index,
                    offset: $0.committedOffset
                )
            }
        }
    }
}

extension OffsetCommitResponse {
    func check(_ group: String) throws(KafkaClientError) {
        for partition in topics.flatMap(\.partitions) {
            try partition.errorCode.check(about: "offsets of group '\(group)'")
        }
    }
}

extension [CommittedOffset] {
    /// The topics of an OffsetCommit request, sorted by name.
    var byTopic: [OffsetCommitRequest.Topic] {
        Dictionary(grouping: self, by: \.topic).sorted { $0.key < $1.key }.map { name, offsets in
            OffsetCommitRequest.Topic(
                name: ByteSlice(name),
                partitions: offsets.map {
                    OffsetCommitRequest.Partition(
                        index: $0.partition,
                        committedOffset: $0.offset
                    )
                }
            )
        }
    }
}
