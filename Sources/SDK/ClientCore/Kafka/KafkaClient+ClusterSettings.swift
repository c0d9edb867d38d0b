public import MartletKafkaWire

// Cluster settings: Kafka's cluster-wide broker defaults.
extension KafkaClient {
    /// Reads the broker settings that clients can change, with the values in effect on one broker.
    ///
    /// - Returns: The settings with their synonyms and documentation, sorted by name.
    /// - Throws: `KafkaClientError` if no broker responds.
    public func clusterSettings() async throws(KafkaClientError) -> [DescribeConfigsResponse.Config]
    {
        // The cluster resource omits defaults, and a broker's resource is served only by that broker.
        try await persist { () async throws(KafkaClientError) in
            let broker = try await metadata(of: []).controllerID
            let resource = DescribeConfigsRequest.Resource(
                resourceType: Self.brokerResource,
                resourceName: "\(broker)",
                configurationKeys: nil
            )
            let request = DescribeConfigsRequest(
                resources: [resource],
                includeSynonyms: true,
                includeDocumentation: true
            )
            let response: DescribeConfigsResponse = try await call(request, at: broker)
            guard let found = response.resources.first else {
                throw KafkaClientError.invalidResponse("DescribeConfigs without the broker")
            }
            try found.errorCode.check(found.errorMessage, about: "broker \(broker)")
            return found.configs.filter { !$0.readOnly }.sorted { $0.name < $1.name }
        }
    }

    /// Changes cluster settings atomically.
    ///
    /// - Parameters:
    ///   - settings: The new values by name; nil restores a setting's default.
    ///   - isDryRun: Whether to validate the change without applying it.
    /// - Throws: `KafkaClientError.refused` for an unknown name or an invalid value.
    public func changeClusterSettings(
        _ settings: [(name: String, value: String?)],
        isDryRun: Bool = false
    ) async throws(KafkaClientError) {
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: Self.brokerResource,
            resourceName: "",
            configs: settings.map { setting in
                IncrementalAlterConfigsRequest.Config(
                    name: setting.name,
                    configOperation: setting.value == nil ? 1 : 0,
                    value: setting.value
                )
            }
        )
        let response: IncrementalAlterConfigsResponse = try await call(
            IncrementalAlterConfigsRequest(resources: [resource], validateOnly: isDryRun)
        )
        for resource in response.resources {
            try resource.errorCode.check(resource.errorMessage, about: "the cluster settings")
        }
    }

    private static let brokerResource: Int8 = 4
}
