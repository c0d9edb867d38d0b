public import MartletKafkaWire
internal import MartletModel

/// The bytes of records on the brokers' disks, which excludes those that are only in an object store.
public struct StoredSize: Sendable, Equatable {
    /// Of one replica; nil if no in-sync replica has answered.
    public var bytes: Int64?

    /// Of all replicas; nil unless each has answered.
    public var diskBytes: Int64?
}

/// The sizes that the brokers have reported for their replicas.
public struct ReplicaSizes: Sendable {
    var byBroker: [TopicPartition: [Int32: Int64]] = [:]

    public func size(of partition: MetadataResponse.Partition, in topic: String) -> StoredSize {
        let sizes = byBroker[TopicPartition(topic, partition.index)] ?? [:]
        return StoredSize(
            bytes: sizes[partition.leaderID] ?? partition.isrNodes.compactMap { sizes[$0] }.max(),
            diskBytes: Self.total(partition.replicaNodes.map { sizes[$0] })
        )
    }

    /// A total is unknown if any of its parts is.
    public func size(of topic: MetadataResponse.Topic) -> StoredSize {
        let sizes = topic.partitions.map { size(of: $0, in: topic.name?.text ?? "") }
        return StoredSize(
            bytes: Self.total(sizes.map(\.bytes)),
            diskBytes: Self.total(sizes.map(\.diskBytes))
        )
    }

    private static func total(_ parts: [Int64?]) -> Int64? {
        parts.isEmpty || parts.contains(nil) ? nil : parts.compactMap(\.self).saturatingSum
    }
}
