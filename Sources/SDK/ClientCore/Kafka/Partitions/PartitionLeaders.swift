internal import MartletKafkaWire
internal import Synchronization

/// A cache of partitions' leaders; an entry lasts until a request to that leader fails.
public final class PartitionLeaders: Sendable {
    private static let entriesMax = 200_000

    private let known = Mutex<[TopicPartition: Int32]>([:])

    public init() {}

    func leader(
        of partition: TopicPartition,
        in cluster: any KafkaCluster
    ) async throws(KafkaClientError) -> Int32 {
        if let cached = known.withLock({ $0[partition] }) { return cached }
        let described = try await cluster.topics.describe(partition.topic).partitions
        let found = known.withLock { known in
            if known.count > Self.entriesMax { known = [:] }
            for one in described where one.leaderID >= 0 {
                known[TopicPartition(partition.topic, one.index)] = one.leaderID
            }
            return known[partition]
        }
        if let found { return found }
        let exists = described.contains { $0.index == partition.index }
        throw .refused(
            exists ? .leaderNotAvailable : .unknownTopicOrPartition,
            "\(partition.subject) \(exists ? "has no leader" : "does not exist")"
        )
    }

    func forget(_ partition: TopicPartition) { known.withLock { $0[partition] = nil } }
}
