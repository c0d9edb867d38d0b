public import MartletKafkaWire
internal import MartletBytes

// Topics for administrators.
extension KafkaClient {
    /// A topic as it is now.
    public func topic(
        _ name: String
    ) async throws(KafkaClientError) -> MetadataResponse.Topic {
        let response = try await metadata(of: [name])
        guard var topic = response.topics.first else {
            throw .invalidResponse("Metadata lacks the requested topic")
        }
        try topic.errorCode.check(about: "topic '\(name)'")
        topic.partitions.sort { $0.index < $1.index }
        return topic
    }

    /// As `topic`, but waits until each partition has a leader.
    public func ledTopic(
        _ name: String
    ) async throws(KafkaClientError) -> MetadataResponse.Topic {
        try await persist { () async throws(KafkaClientError) in
            let topic = try await topic(name)
            for partition in topic.partitions {
                try partition.errorCode.check(about: "partition \(partition.index) of '\(name)'")
            }
            return topic
        }
    }

    /// Creates a topic, or says whether it could be; −1 leaves partitions or replicas to the cluster.
    public func createTopic(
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
            timeoutMs: timeoutMilliseconds,
            validateOnly: isDryRun
        )
        let response: CreateTopicsResponse = try await call(request)
        guard let created = response.topics.first else {
            throw .invalidResponse("CreateTopics lacks the requested topic")
        }
        if created.isElecting { return created }
        try created.errorCode.check(created.errorMessage, about: "topic '\(name)'")
        return created
    }

    public func deleteTopic(_ name: String) async throws(KafkaClientError) {
        let request = DeleteTopicsRequest(
            topicNames: [ByteSlice(name)],
            timeoutMs: timeoutMilliseconds
        )
        let response: DeleteTopicsResponse = try await call(request)
        for topic in response.topics {
            try topic.errorCode.check(topic.errorMessage, about: "topic '\(name)'")
        }
    }

    /// Gives a topic more partitions; what is in it stays where it is.
    public func growTopic(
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
            timeoutMs: timeoutMilliseconds,
            validateOnly: isDryRun
        )
        let response: CreatePartitionsResponse = try await call(request)
        for topic in response.topics {
            try topic.errorCode.check(topic.errorMessage, about: "topic '\(name)'")
        }
    }

    /// Changes single settings of a topic; nil gives one its default again.
    public func setTopic(
        _ name: String,
        _ settings: [(name: String, value: String?)],
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        // Brokers reject a setting that is named twice; the last value wins.
        var seen: Set<String> = []
        let configs = settings.reversed().filter { seen.insert($0.name).inserted }.map { setting in
            IncrementalAlterConfigsRequest.Config(
                name: setting.name,
                configOperation: setting.value == nil ? 1 : 0,
                value: setting.value
            )
        }
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: Self.topicResource,
            resourceName: name,
            configs: configs
        )
        let response: IncrementalAlterConfigsResponse = try await call(
            IncrementalAlterConfigsRequest(resources: [resource], validateOnly: isDryRun)
        )
        for resource in response.resources {
            try resource.errorCode.check(resource.errorMessage, about: "topic '\(name)'")
        }
    }

    /// A topic's settings, those with their defaults, too.
    public func settings(
        ofTopic name: String
    ) async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: Self.topicResource,
            resourceName: name,
            configurationKeys: nil
        )
        let response: DescribeConfigsResponse = try await call(
            DescribeConfigsRequest(resources: [resource])
        )
        guard let found = response.resources.first else {
            throw .invalidResponse("DescribeConfigs lacks the requested topic")
        }
        try found.errorCode.check(found.errorMessage, about: "topic '\(name)'")
        return found.configs
    }

    /// Kafka's number for settings that belong to a topic.
    private static let topicResource: Int8 = 2

    /// The timeout of one request.
    public nonisolated var timeoutMilliseconds: Int32 {
        Int32(clamping: access.timeoutSeconds * 1_000)
    }
}

extension CreateTopicsResponse.Topic {
    /// Whether the topic exists but some partitions have no leader yet, which later requests wait for.
    public var isElecting: Bool { errorCode == .requestTimedOut && numPartitions > 0 }
}

extension DescribeConfigsResponse.Config {
    /// Where a topic's setting was made.
    public enum Origin: String, Sendable {
        case topic, cluster, `default`
    }

    /// Kafka's `DYNAMIC_DEFAULT_BROKER_CONFIG`.
    public static let clusterSource: Int8 = 3

    public var origin: Origin {
        configSource == 1 ? .topic : configSource == Self.clusterSource ? .cluster : .default
    }
}

/// A place in a partition that is known by its meaning.
public enum OffsetQuery: Sendable, Equatable {
    /// The first record that is still there.
    case start

    /// Behind the last record.
    case end

    /// Behind the last record that no open transaction may still take back.
    case committedEnd

    /// The first record that is still on the replicas' disks (KIP-405).
    case localStart

    /// The last record in the object store, or -1 (KIP-1005).
    case lastTiered

    /// The first record of this time or later, in milliseconds since 1970.
    case time(Int64)

    var timestamp: Int64 {
        switch self {
        case .start: -2
        case .end, .committedEnd: -1
        case .localStart: -4
        case .lastTiered: -5
        case .time(let milliseconds): milliseconds
        }
    }
}

extension KafkaClient {
    /// The offsets of a place in these partitions, or in all.
    ///
    /// Where there is no record so late, it is the end.
    public func offsets(
        of query: OffsetQuery,
        in topic: String,
        partitions: [Int32]? = nil
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        try await persist { () async throws(KafkaClientError) in
            let described = try await ledTopic(topic)
            let wanted = described.partitions.filter { partitions?.contains($0.index) ?? true }
            var found: [Int32: Int64] = [:]
            for leader in Set(wanted.map(\.leaderID)).sorted() {
                let led = wanted.filter { $0.leaderID == leader }.map(\.index)
                for answer in try await offsets(of: query, in: topic, led, at: leader) {
                    try answer.errorCode.check(about: "partition \(answer.index) of '\(topic)'")
                    found[answer.index] = answer.offset
                }
            }
            let late = found.filter { $0.value < 0 }.keys.sorted()
            guard !late.isEmpty, case .time = query else { return found }
            let ends = try await offsets(of: .end, in: topic, partitions: late)
            return found.merging(ends) { $1 }
        }
    }

    private func offsets(
        of query: OffsetQuery,
        in topic: String,
        _ partitions: [Int32],
        at leader: Int32
    ) async throws(KafkaClientError) -> [ListOffsetsResponse.Partition] {
        let wanted = partitions.map {
            ListOffsetsRequest.Partition(index: $0, timestamp: query.timestamp)
        }
        let request = ListOffsetsRequest(
            replicaID: -1,
            isolationLevel: query == .committedEnd ? 1 : 0,
            topics: [ListOffsetsRequest.Topic(name: ByteSlice(topic), partitions: wanted)],
            timeoutMs: timeoutMilliseconds
        )
        let response: ListOffsetsResponse = try await call(request, at: leader)
        return response.topics.flatMap(\.partitions)
    }
}
