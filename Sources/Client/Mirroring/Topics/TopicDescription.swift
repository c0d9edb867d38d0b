internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// A topic of either cluster, with its settings.
struct TopicDescription: Sendable {
    static let identityPrefix = "mirror:"

    let name: String

    /// Names the cluster and this incarnation of the topic; Kafka has topic IDs since 2.8.
    let identity: String
    let metadata: MetadataResponse.Topic
    var settings: [DescribeConfigsResponse.Config] = []

    /// Why the settings could not be read.
    var failure: KafkaClientError?

    var partitions: [TopicPartition] { metadata.partitions.map { TopicPartition(name, $0.index) } }

    /// The value in effect; nil if the setting is unknown or empty.
    subscript(setting: String) -> String? {
        settings.first { $0.name == setting }?.value.flatMap { $0.isEmpty ? nil : $0 }
    }

    var importSource: String? { self[KafkaClient.importSourceSetting] }

    var isOnMartlet: Bool { self["durability"] != nil }

    var isCompacted: Bool {
        self["cleanup.policy"]?.firstRange(of: "compact") != nil
    }

    var residency: Residency {
        Residency(self[TopicSettingsPlan.regions]?.split(separator: ",").map(String.init) ?? [])
    }

    /// Describes the matching topics by name, except for internal ones.
    static func all(
        matching filter: NameFilter,
        on client: KafkaClient
    ) async throws -> [String: TopicDescription] {
        let response = try await client.metadata(of: nil)
        var topics: [String: TopicDescription] = [:]
        for topic in response.topics where !topic.isInternal {
            guard let name = topic.name?.text, !name.hasPrefix("__"), filter.matches(name) else {
                continue
            }
            let identity = "\(identityPrefix)\(response.clusterID ?? "")/\(topic.topicID)"
            topics[name] = TopicDescription(name: name, identity: identity, metadata: topic)
            topics[name]?.failure = .invalidResponse("DescribeConfigs lacks topic '\(name)'")
        }
        for names in Array(topics.keys).chunks(of: Limits.itemsPerRequestMax) {
            let resources = names.map {
                DescribeConfigsRequest.Resource(
                    resourceType: 2,
                    resourceName: $0,
                    configurationKeys: nil
                )
            }
            let described: DescribeConfigsResponse = try await client.call(
                DescribeConfigsRequest(resources: resources)
            )
            for resource in described.resources {
                let (name, code) = (resource.resourceName, resource.errorCode)
                topics[name]?.settings = resource.configs
                topics[name]?.failure =
                    code == KafkaErrorCode.none
                    ? nil : .refused(code, "settings of '\(name)': \(code)")
            }
        }
        return topics
    }
}
