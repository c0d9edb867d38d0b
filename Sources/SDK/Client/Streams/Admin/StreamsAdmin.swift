internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Manages topics, consumer groups and ACLs.
///
/// Reads are retried under the client's resilience policy. A change is repeated only if that is harmless
/// or it was certainly not applied; otherwise the error has ``MartletError/isOutcomeUnknown``.
public struct StreamsAdmin: Sendable {
    let client: StreamsClient

    var core: KafkaClient { client.core }

    /// Creates a topic, and waits for its partitions to elect leaders.
    ///
    /// If that takes longer than a request may, the topic exists all the same, so the call logs a warning
    /// and returns. Producers and consumers wait for the leaders, and ``describeTopic(_:)`` shows them.
    ///
    /// - Parameters:
    ///   - name: The topic's name.
    ///   - partitions: The number of partitions, or nil for the cluster's default.
    ///   - replicationFactor: The number of replicas, or nil for the cluster's default.
    ///   - configs: Settings by their Kafka names, such as `retention.ms`.
    /// - Throws: ``MartletError``, with the code `alreadyExists` if the name is taken.
    public func createTopic(
        _ name: String,
        partitions: Int32? = nil,
        replicationFactor: Int16? = nil,
        configs: [String: String] = [:]
    ) async throws {
        try MartletError.validate(name: name, of: "topic")
        let created = try await client.perform("create_topic", isIdempotent: false) {
            try await core.topics.create(
                name,
                partitions: partitions ?? -1,
                replicas: replicationFactor ?? -1,
                settings: configs.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
            )
        }
        guard created.isElecting else { return }
        client.configuration.logger.warning(
            "the topic was created, but some partitions are still electing a leader",
            metadata: ["topic": .string(name)]
        )
    }

    /// Deletes a topic with all its records.
    ///
    /// - Parameter name: The topic's name.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such topic.
    public func deleteTopic(_ name: String) async throws {
        try MartletError.validate(name: name, of: "topic")
        try await client.perform("delete_topic", isIdempotent: false) {
            try await core.topics.delete(name)
        }
    }

    /// Lists the topics that the user may see, without internal ones.
    ///
    /// - Returns: The topics' names, in order.
    /// - Throws: ``MartletError`` if the request fails.
    public func listTopics() async throws -> [String] {
        try await client.perform("list_topics") {
            try await core.metadata(of: nil).topics.filter { !$0.isInternal }
                .compactMap(\.name?.text).sorted()
        }
    }

    /// Describes a topic's partitions.
    ///
    /// - Parameter name: The topic's name.
    /// - Returns: The partitions with their leaders and replicas.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such topic.
    public func describeTopic(_ name: String) async throws -> TopicDescription {
        try MartletError.validate(name: name, of: "topic")
        let topic = try await client.perform("describe_topic") {
            try await core.topics.describe(name)
        }
        let partitions = topic.partitions.map {
            TopicDescription.Partition(
                index: $0.index,
                leader: $0.leaderID < 0 ? nil : $0.leaderID,
                replicas: $0.replicaNodes,
                inSyncReplicas: $0.isrNodes
            )
        }
        return TopicDescription(name: name, partitions: partitions)
    }

    /// Adds partitions to a topic, which changes the partitions of most keys.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - count: The new total, which must be greater than the current one.
    /// - Throws: ``MartletError`` if the request fails.
    public func increasePartitions(of topic: String, to count: Int32) async throws {
        try MartletError.validate(name: topic, of: "topic")
        try await client.perform("increase_partitions", isIdempotent: false) {
            try await core.topics.grow(topic, to: count)
        }
    }

    /// Returns a topic's settings, including those at their defaults.
    ///
    /// - Parameter topic: The topic's name.
    /// - Returns: The settings by their Kafka names.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such topic.
    public func configs(ofTopic topic: String) async throws -> [String: TopicConfig] {
        try MartletError.validate(name: topic, of: "topic")
        let configs = try await client.perform("describe_configs") {
            try await core.settings.ofTopic(topic)
        }
        return configs.reduce(into: [:]) {
            $0[$1.name] = TopicConfig(value: $1.value, isSetOnTopic: $1.origin == .topic)
        }
    }

    /// Changes some of a topic's settings, and leaves the others as they are.
    ///
    /// - Parameters:
    ///   - topic: The topic's name.
    ///   - changes: The new values by their Kafka names; nil restores the default.
    /// - Throws: ``MartletError``, with the code `invalidArgument` for an invalid name or value.
    public func alterConfigs(ofTopic topic: String, _ changes: [String: String?]) async throws {
        try MartletError.validate(name: topic, of: "topic")
        try await client.perform("alter_configs", isIdempotent: false) {
            try await core.settings.setTopic(topic, changes.map { ($0.key, $0.value) })
        }
    }

    /// Returns an offset of each of a topic's partitions.
    ///
    /// - Parameters:
    ///   - specification: Which offset to look up.
    ///   - topic: The topic's name.
    /// - Returns: The offsets by partition index.
    /// - Throws: ``MartletError``, with the code `notFound` if there is no such topic.
    public func offsets(
        _ specification: OffsetSpecification,
        of topic: String
    ) async throws -> [Int32: Int64] {
        try MartletError.validate(name: topic, of: "topic")
        let query: OffsetQuery =
            switch specification {
            case .earliest: .start
            case .latest: .end
            case .lastStable: .committedEnd
            // Negative times are sentinels in ListOffsets.
            case .timestamp(let milliseconds): .time(max(0, milliseconds))
            }
        return try await client.perform("list_offsets") {
            try await core.partitions.offsets(of: query, in: topic)
        }
    }

    /// Deletes a partition's records before an offset.
    ///
    /// - Parameters:
    ///   - partition: The partition.
    ///   - offset: The offset of the first record to keep.
    /// - Returns: The partition's earliest offset afterwards.
    /// - Throws: ``MartletError`` if the offset is negative or past the end, or the request fails.
    @discardableResult
    public func deleteRecords(
        in partition: TopicPartition,
        before offset: Int64
    ) async throws -> Int64 {
        try MartletError.validate(name: partition.topic, of: "topic")
        // The protocol takes -1 for the end of the partition.
        guard offset >= 0 else {
            throw MartletError(.invalidArgument, "the offset must not be negative")
        }
        return try await client.perform("delete_records") {
            let all = try await core.topics.describe(partition.topic).partitions
            guard let leader = all.first(where: { $0.index == partition.partition })?.leaderID
            else {
                throw ProducerState.noPartition(
                    partition.partition,
                    of: partition.topic,
                    count: all.count
                )
            }
            return try await core.partitions.deleteRecords(
                in: .init(partition.topic, partition.partition),
                before: offset,
                at: leader
            )
        }
    }
}

extension StreamsClient {
    /// Manages topics, consumer groups and ACLs.
    public var admin: StreamsAdmin { StreamsAdmin(client: self) }
}
