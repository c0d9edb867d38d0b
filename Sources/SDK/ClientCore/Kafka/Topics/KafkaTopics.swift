public import MartletKafkaWire
internal import MartletModel

/// Describes, creates, grows, promotes and deletes topics.
public struct KafkaTopics: Sendable {
    public let cluster: any KafkaCluster

    /// The bit of the ACL operation Describe in a set of authorized operations (KIP-430).
    private static let describeBit: Int32 = 1 << 8

    private static let concurrentFinishesMax = 32

    /// Describes a topic, with its partitions in order.
    public func describe(
        _ name: String
    ) async throws(KafkaClientError) -> MetadataResponse.Topic {
        let response = try await cluster.metadata(of: [name])
        guard var topic = response.topics.first else {
            throw .invalidResponse("Metadata lacks the requested topic")
        }
        try topic.errorCode.check(about: "topic '\(name)'")
        topic.partitions.sort { $0.index < $1.index }
        return topic
    }

    /// Like `describe`, but waits until each partition has a leader.
    public func describeWhenLed(
        _ name: String
    ) async throws(KafkaClientError) -> MetadataResponse.Topic {
        try await cluster.persist { () async throws(KafkaClientError) in
            let topic = try await describe(name)
            for partition in topic.partitions {
                try partition.errorCode.check(about: "partition \(partition.index) of '\(name)'")
            }
            return topic
        }
    }

    /// Creates a topic, or only validates it; −1 selects the cluster's default.
    public func create(
        _ name: String,
        partitions: Int32 = -1,
        replicas: Int16 = -1,
        settings: [(name: String, value: String)] = [],
        isDryRun: Bool = false
    ) async throws(KafkaClientError) -> CreateTopicsResponse.Topic {
        let topic = CreateTopicsRequest.Topic(
            name: ByteSlice(name),
            numPartitions: partitions,
            replicationFactor: replicas,
            configs: settings.map { CreateTopicsRequest.Config(name: $0.name, value: $0.value) }
        )
        let request = CreateTopicsRequest(
            topics: [topic],
            timeoutMs: cluster.timeoutMilliseconds,
            validateOnly: isDryRun
        )
        let response: CreateTopicsResponse = try await cluster.call(request)
        guard let created = response.topics.first else {
            throw .invalidResponse("CreateTopics lacks the requested topic")
        }
        if created.isElecting { return created }
        try created.errorCode.check(created.errorMessage, about: "topic '\(name)'")
        return created
    }

    public func delete(_ name: String) async throws(KafkaClientError) {
        let request = DeleteTopicsRequest(
            topicNames: [ByteSlice(name)],
            timeoutMs: cluster.timeoutMilliseconds
        )
        let response: DeleteTopicsResponse = try await cluster.call(request)
        for topic in response.topics {
            try topic.errorCode.check(topic.errorMessage, about: "topic '\(name)'")
        }
    }

    /// Adds partitions to a topic; existing records are not moved.
    public func grow(
        _ name: String,
        to partitions: Int32,
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        let topic = CreatePartitionsRequest.Topic(
            name: ByteSlice(name),
            count: partitions,
            assignments: nil
        )
        let request = CreatePartitionsRequest(
            topics: [topic],
            timeoutMs: cluster.timeoutMilliseconds,
            validateOnly: isDryRun
        )
        let response: CreatePartitionsResponse = try await cluster.call(request)
        for topic in response.topics {
            try topic.errorCode.check(topic.errorMessage, about: "topic '\(name)'")
        }
    }

    /// Asks the live brokers at once; all sizes are unknown unless the caller may describe the cluster.
    public func replicaSizes(of topics: [MetadataResponse.Topic]) async -> ReplicaSizes {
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
        let responses: [Int32: DescribeLogDirsResponse] = await cluster.callAvailable(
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
        let cluster: DescribeClusterResponse? = try? await cluster.call(
            DescribeClusterRequest(includeClusterAuthorizedOperations: true)
        )
        return (cluster?.clusterAuthorizedOperations ?? 0) & Self.describeBit != 0
    }

    /// Ends a topic's import and opens it to producers; returns the end offset of each partition.
    ///
    /// An importer that is still running is refused from then on. The call is idempotent.
    @discardableResult
    public func promote(_ name: String) async throws(KafkaClientError) -> [Int32: Int64] {
        var ends = try await finishImports(of: name, except: [:])
        try await cluster.persist { () async throws(KafkaClientError) in
            try await cluster.settings.setTopic(name, [(PartitionImporter.sourceSetting, nil)])
        }
        // A running mirror may have added partitions in between.
        ends.merge(try await finishImports(of: name, except: ends)) { $1 }
        return ends
    }

    private func finishImports(
        of name: String,
        except finished: [Int32: Int64]
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        let indexes = try await describeWhenLed(name).partitions.map(\.index)
            .filter { finished[$0] == nil }
        do {
            let ends = try await indexes.concurrentMap(limit: Self.concurrentFinishesMax) {
                try await ImportTarget(
                    cluster: cluster,
                    partition: TopicPartition(name, $0),
                    source: .empty
                )
                .perform(.finish)
            }
            return Dictionary(zip(indexes, ends)) { $1 }
        } catch {
            // The only other error is a cancellation.
            throw error as? KafkaClientError ?? .connectionLost
        }
    }
}

extension CreateTopicsResponse.Topic {
    /// Whether the topic exists but some partitions have no leader yet, which later requests wait for.
    public var isElecting: Bool { errorCode == .requestTimedOut && numPartitions > 0 }
}
