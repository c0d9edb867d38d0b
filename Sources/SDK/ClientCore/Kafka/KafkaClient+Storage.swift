public import MartletKafkaWire
internal import MartletBytes

/// The bytes of records on the brokers' disks, which excludes those that are only in an object store.
public struct StoredSize: Sendable, Equatable {
    /// Of one replica; nil if no in-sync replica has answered.
    public var bytes: Int64?

    /// Of all replicas; nil unless each has answered.
    public var diskBytes: Int64?
}

/// The sizes that the brokers have reported for their replicas.
public struct ReplicaSizes: Sendable {
    fileprivate var byBroker: [TopicPartition: [Int32: Int64]] = [:]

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

extension KafkaClient {
    /// The bit of the ACL operation Describe in a set of authorized operations (KIP-430).
    private static let describeBit: Int32 = 1 << 8

    /// Asks the live brokers at once; all sizes are unknown unless the caller may describe the cluster.
    public nonisolated func replicaSizes(of topics: [MetadataResponse.Topic]) async -> ReplicaSizes
    {
        var sizes = ReplicaSizes()
        guard !topics.isEmpty, await mayDescribeCluster() else { return sizes }
        let request = DescribeLogDirsRequest(
            topics: topics.map {
                .init(name: $0.name ?? .empty, partitions: $0.partitions.map(\.index))
            }
        )
        let brokers = topics.flatMap(\.partitions).flatMap { partition in
            partition.replicaNodes.filter { !partition.offlineReplicas.contains($0) }
        }
        let responses: [Int32: DescribeLogDirsResponse] = await callAvailable(
            Dictionary(uniqueKeysWithValues: Set(brokers).map { ($0, request) })
        )
        for (broker, response) in responses {
            for topic in response.logDirs.flatMap(\.topics) {
                for replica in topic.partitions where !replica.isFutureKey {
                    let partition = TopicPartition(topic.name.text, replica.index)
                    sizes.byBroker[partition, default: [:]][broker] = replica.partitionSize
                }
            }
        }
        return sizes
    }

    /// Asking first keeps a denial per broker and listing out of the audit log.
    private func mayDescribeCluster() async -> Bool {
        let cluster: DescribeClusterResponse? = try? await call(
            DescribeClusterRequest(includeClusterAuthorizedOperations: true)
        )
        return (cluster?.clusterAuthorizedOperations ?? 0) & Self.describeBit != 0
    }

    /// Has a partition's leader delete the records before `offset`, and returns the new start.
    public func deleteRecords(
        in partition: TopicPartition,
        before offset: Int64,
        at leader: Int32
    ) async throws(KafkaClientError) -> Int64 {
        let topic = DeleteRecordsRequest.Topic(
            name: ByteSlice(partition.topic),
            partitions: [.init(index: partition.index, offset: offset)]
        )
        let response: DeleteRecordsResponse = try await call(
            DeleteRecordsRequest(topics: [topic], timeoutMs: timeoutMilliseconds),
            at: leader
        )
        guard let answer = response.topics.first?.partitions.first else {
            throw .invalidResponse("DeleteRecords lacks the requested partition")
        }
        try answer.errorCode.check(about: "records of \(partition.topic)-\(partition.index)")
        return answer.lowWatermark
    }
}
