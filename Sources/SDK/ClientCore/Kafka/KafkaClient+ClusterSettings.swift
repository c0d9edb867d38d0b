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
        try await persist { () async throws(KafkaClientError) -> [DescribeConfigsResponse.Config] in
            let cluster = try await metadata(of: [])
            let request = DescribeConfigsRequest(
                resources: cluster.brokers.map {
                    DescribeConfigsRequest.Resource(
                        resourceType: Self.brokerResource,
                        resourceName: "\($0.nodeID)",
                        configurationKeys: nil
                    )
                },
                includeSynonyms: true,
                includeDocumentation: true
            )
            // A connection limit may shut out all but the connected node, which may not be listed yet.
            for node: Int32? in [nil, cluster.controllerID] {
                let response: DescribeConfigsResponse = try await call(request, at: node)
                guard let own = response.resources.first(where: { $0.errorCode != .invalidRequest })
                else { continue }
                try own.errorCode.check(own.errorMessage, about: "broker \(own.resourceName)")
                return own.configs.filter { !$0.readOnly }.sorted { $0.name < $1.name }
            }
            throw KafkaClientError.invalidResponse("DescribeConfigs without the broker")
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
