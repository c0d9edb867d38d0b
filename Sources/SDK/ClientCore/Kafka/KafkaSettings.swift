public import MartletKafkaWire

/// Reads and changes the settings of topics, groups and the cluster.
///
/// A change is atomic and keeps the settings that it does not name. A dry run only validates it.
public struct KafkaSettings: Sendable {
    public let cluster: any KafkaCluster

    /// New values by name; nil restores a setting's default.
    public typealias Changes = [(name: String, value: String?)]

    /// Kafka's types of configuration resources.
    enum Resource: Int8 {
        case topic = 2
        case broker = 4
        case group = 32
    }

    /// A topic's settings, including those that have their defaults.
    public func ofTopic(
        _ name: String
    ) async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] {
        try await describe(.topic, name, about: "topic '\(name)'")
    }

    /// Reads the broker settings that clients can change, with the values in effect on one broker.
    ///
    /// - Returns: The settings with their synonyms and documentation, sorted by name.
    /// - Throws: `KafkaClientError` if no broker responds.
    public func ofCluster() async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] {
        // The cluster resource omits defaults, and a broker's resource is served only by that broker.
        try await cluster.persist {
            () async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] in
            let metadata = try await cluster.metadata(of: [])
            let request = DescribeConfigsRequest(
                resources: metadata.brokers.map {
                    DescribeConfigsRequest.Resource(
                        resourceType: Resource.broker.rawValue,
                        resourceName: "\($0.nodeID)",
                        configurationKeys: nil
                    )
                },
                includeSynonyms: true,
                includeDocumentation: true
            )
            // A connection limit may shut out all but the connected node, which may not be listed yet.
            for node: Int32? in [nil, metadata.controllerID] {
                let response: DescribeConfigsResponse = try await cluster.call(request, at: node)
                guard let own = response.resources.first(where: { $0.errorCode != .invalidRequest })
                else { continue }
                try own.errorCode.check(own.errorMessage, about: "broker \(own.resourceName)")
                return own.configs.filter { !$0.readOnly }.sorted { $0.name < $1.name }
            }
            throw KafkaClientError.invalidResponse("DescribeConfigs without the broker")
        }
    }

    public func setTopic(
        _ name: String,
        _ changes: Changes,
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        // Brokers reject a setting that is named twice; the last value wins.
        var seen: Set<String> = []
        let unique = changes.reversed().filter { seen.insert($0.name).inserted }
        try await alter(.topic, name, unique, isDryRun: isDryRun, about: "topic '\(name)'")
    }

    public func setGroup(
        _ name: String,
        _ changes: Changes,
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        try await alter(.group, name, changes, isDryRun: isDryRun, about: "group '\(name)'")
    }

    /// Changes Kafka's cluster-wide broker defaults.
    public func setCluster(
        _ changes: Changes,
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        try await alter(.broker, "", changes, isDryRun: isDryRun, about: "the cluster settings")
    }

    func describe(
        _ type: Resource,
        _ name: String,
        includeDocumentation: Bool = false,
        about subject: String
    ) async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: type.rawValue,
            resourceName: name,
            configurationKeys: nil
        )
        let response: DescribeConfigsResponse = try await cluster.call(
            DescribeConfigsRequest(
                resources: [resource],
                includeDocumentation: includeDocumentation
            )
        )
        guard let found = response.resources.first else {
            throw .invalidResponse("DescribeConfigs lacks the requested \(type)")
        }
        try found.errorCode.check(found.errorMessage, about: subject)
        return found.configs
    }

    func alter(
        _ type: Resource,
        _ name: String,
        _ changes: Changes,
        isDryRun: Bool,
        about subject: String
    ) async throws(KafkaClientError) {
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: type.rawValue,
            resourceName: name,
            configs: changes.map {
                .init(name: $0.name, configOperation: $0.value == nil ? 1 : 0, value: $0.value)
            }
        )
        let response: IncrementalAlterConfigsResponse = try await cluster.call(
            IncrementalAlterConfigsRequest(resources: [resource], validateOnly: isDryRun)
        )
        for resource in response.resources {
            try resource.errorCode.check(resource.errorMessage, about: subject)
        }
    }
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
