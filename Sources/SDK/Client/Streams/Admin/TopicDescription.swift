/// A topic's partitions and where they are.
public struct TopicDescription: Sendable, Hashable {
    /// One partition's placement, by broker IDs.
    public struct Partition: Sendable, Hashable {
        /// The partition's index.
        public let index: Int32

        /// The leader; nil during an election or without a quorum.
        public let leader: Int32?

        /// The brokers that hold a replica.
        public let replicas: [Int32]

        /// The brokers whose replicas are up to date.
        public let inSyncReplicas: [Int32]
    }

    /// The topic's name.
    public let name: String

    /// The partitions, in order.
    public let partitions: [Partition]
}

/// One setting of a topic.
public struct TopicConfig: Sendable, Hashable {
    /// The value in effect; nil if the setting is secret or has none.
    public let value: String?

    /// Whether the topic overrides the cluster's default.
    public let isSetOnTopic: Bool
}

/// An offset of a partition, named by its meaning.
public enum OffsetSpecification: Sendable, Hashable {
    /// The offset of the oldest record that is still stored.
    case earliest

    /// The offset after the last record.
    case latest

    /// The offset before which all transactions have ended.
    case lastStable

    /// The first offset with this time or a later one, in milliseconds since 1970; else the latest.
    case timestamp(Int64)
}
