internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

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

    /// The values in effect, with Kafka 3's single limit on timestamps applied to its successors (KIP-937).
    var effectiveSettings: [String: String] {
        var values: [String: String] = [:]
        for setting in settings { values[setting.name] = setting.value }
        let (own, unlimited) = (ownSettings, TopicSettingsPlan.unlimited)
        guard let both = values[TopicSettingsPlan.timestampDifference] else { return values }
        for name in TopicSettingsPlan.timestampLimits {
            let inherits =
                isOnMartlet
                ? own[TopicSettingsPlan.timestampDifference] != nil && own[name] == nil
                : values[name, default: unlimited] == unlimited
            if inherits { values[name] = both }
        }
        return values
    }

    /// The values that are set on the topic itself.
    var ownSettings: [String: String] {
        Dictionary(settings.filter { $0.origin == .topic }.map { ($0.name, $0.value ?? "") }) { $1 }
    }

    func supports(_ setting: String) -> Bool { settings.contains { $0.name == setting } }

    /// Whether retention applies to it.
    var isTrimmed: Bool { self["cleanup.policy"]?.firstRange(of: "delete") != nil }

    /// The timestamp before which records are past `retention.ms`; nil if none are.
    var expiryTime: Int64? { expiryTime(retention: self["retention.ms"]) }

    func expiryTime(retention: String?) -> Int64? {
        guard isTrimmed, let age = retention.flatMap({ Int64($0) }), age >= 0 else {
            return nil
        }
        let time = wallTime() - age
        return time > 0 ? time : nil
    }

    var importSource: String? { self[PartitionImporter.sourceSetting] }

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
        on client: any KafkaCluster
    ) async throws -> [String: TopicDescription] {
        try await all(on: client, where: filter.matches)
    }

    static func all(
        on client: any KafkaCluster,
        where isSelected: (String) -> Bool
    ) async throws -> [String: TopicDescription] {
        let response = try await client.metadata(of: nil)
        var topics: [String: TopicDescription] = [:]
        for topic in response.topics where !topic.isInternal {
            guard let name = topic.name?.text, !name.hasPrefix("__"), isSelected(name) else {
                continue
            }
            let identity = "\(identityPrefix)\(response.clusterID ?? "")/\(topic.topicID)"
            topics[name] = TopicDescription(name: name, identity: identity, metadata: topic)
            topics[name]?.failure = .invalidResponse("DescribeConfigs lacks topic '\(name)'")
        }
        for names in Array(topics.keys).chunks(of: MirrorLimits.itemsPerRequestMax) {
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
