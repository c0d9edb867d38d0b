internal import Bytes
internal import Controller
internal import Groups
internal import KafkaWire

/// Kafka's numbers for what has settings.
enum ConfigResource: Int8 {
    case topic = 2
    case broker = 4
    case brokerLogger = 8
    case clientMetrics = 16
    case group = 32
}

extension DescribeConfigsRequest.Resource {
    /// Whether the setting was asked for; both a null and an empty key list mean all settings.
    func includes(_ name: String) -> Bool {
        configurationKeys.map { $0.isEmpty || $0.contains(name) } ?? true
    }
}

// Settings of topics and groups, read and changed; those of nodes are in `+BrokerConfigs`.
extension KafkaFront {
    func describeConfigs(_ request: DescribeConfigsRequest, _ call: Call) {
        refreshIndexes()
        let resources = request.resources.once { "\($0.resourceType) \($0.resourceName)" }
            .map { describe($0, request) }
        reply(DescribeConfigsResponse(resources: resources), to: call)
    }

    private func describe(
        _ wanted: DescribeConfigsRequest.Resource,
        _ request: DescribeConfigsRequest
    ) -> DescribeConfigsResponse.Resource {
        var answer = DescribeConfigsResponse.Resource(
            errorMessage: nil,
            resourceType: wanted.resourceType,
            resourceName: wanted.resourceName
        )
        switch ConfigResource(rawValue: wanted.resourceType) {
        case .topic:
            guard let entry = topics[ByteSlice(wanted.resourceName)] else {
                answer.errorCode = missing(ByteSlice(wanted.resourceName))
                answer.errorMessage = "topic '\(wanted.resourceName)' does not exist"
                break
            }
            answer.configs = TopicSettingDefinition.all
                .filter { wanted.includes($0.name) }
                .map { clusterSettings.describe($0, override: entry.topic.setting($0.name)) }
                .map { $0.response(to: request) }
        case .broker: describeBroker(wanted, request, &answer)
        case .group:
            do throws(TopicRefusal) {
                let group = try GroupSetting.groupID(wanted.resourceName)
                let overrides = shard.metadata?.settings(ofGroup: group) ?? []
                answer.configs = GroupSetting.allCases.filter { wanted.includes($0.rawValue) }
                    .map { describe($0, overrides).response(to: request) }
            } catch {
                answer.errorCode = error.code
                answer.errorMessage = error.message
            }
        case .brokerLogger, .clientMetrics, nil:
            answer.errorCode = Self.unsupportedResource.code
            answer.errorMessage = Self.unsupportedResource.message
        }
        return answer
    }

    private static let unsupportedResource = TopicRefusal(
        .invalidRequest,
        "unsupported resource type: expected topic (2), broker (4) or group (32)"
    )

    private func describe(_ setting: GroupSetting, _ overrides: [TopicSetting]) -> ConfigEntry {
        var synonyms = overrides.filter { $0.name == setting.rawValue }.map {
            ConfigEntry.Synonym(name: $0.name, value: $0.value, source: .group)
        }
        synonyms.append(
            .init(name: setting.brokerName, value: setting.defaultValue, source: .byDefault)
        )
        return ConfigEntry(
            name: setting.rawValue,
            kind: setting.kind,
            value: synonyms[0].value,
            source: synonyms[0].source,
            synonyms: synonyms,
            documentation: setting.documentation
        )
    }

    /// All settings at once: those that are not named have their defaults again.
    func alterConfigs(_ request: AlterConfigsRequest, _ call: Call) {
        let parts = records(
            for: request.resources.map { ConfigAlteration($0) },
            isDryRun: request.validateOnly
        )
        propose(parts, call) { front, refusals in
            let resources = zip(request.resources, refusals).map { resource, refusal in
                AlterConfigsResponse.Resource(
                    errorCode: refusal?.code ?? .none,
                    errorMessage: refusal?.message,
                    resourceType: resource.resourceType,
                    resourceName: resource.resourceName
                )
            }
            front.reply(AlterConfigsResponse(resources: resources), to: call)
        }
    }

    /// One setting at a time is set, or has its default again (KIP-339).
    func alterIncrementally(_ request: IncrementalAlterConfigsRequest, _ call: Call) {
        let parts = records(
            for: request.resources.map { ConfigAlteration($0) },
            isDryRun: request.validateOnly
        )
        propose(parts, call) { front, refusals in
            let resources = zip(request.resources, refusals).map { resource, refusal in
                IncrementalAlterConfigsResponse.Resource(
                    errorCode: refusal?.code ?? .none,
                    errorMessage: refusal?.message,
                    resourceType: resource.resourceType,
                    resourceName: resource.resourceName
                )
            }
            front.reply(IncrementalAlterConfigsResponse(resources: resources), to: call)
        }
    }

    private func records(
        for alterations: [ConfigAlteration],
        isDryRun: Bool
    ) -> [Result<ClusterRecord?, TopicRefusal>] {
        refreshIndexes()
        let repeated = alterations.map(\.resource).repeated
        return alterations.map { alteration -> Result<ClusterRecord?, TopicRefusal> in
            guard !repeated.contains(alteration.resource) else {
                return .failure(.duplicate(alteration.resource.name))
            }
            do throws(TopicRefusal) {
                let change = try record(for: alteration)
                return .success(isDryRun ? nil : change)
            } catch {
                return .failure(error)
            }
        }
    }

    private func record(for alteration: ConfigAlteration) throws(TopicRefusal) -> ClusterRecord? {
        switch ConfigResource(rawValue: alteration.resource.type) {
        case .topic: return try topicRecord(for: alteration)
        case .broker: return try brokerRecord(for: alteration)
        case .group: return try GroupSetting.record(for: alteration)
        case .brokerLogger, .clientMetrics, nil: throw Self.unsupportedResource
        }
    }

    private func topicRecord(for alteration: ConfigAlteration) throws(TopicRefusal) -> ClusterRecord
    {
        let operations = try alteration.operations()
        guard let topic = topics[ByteSlice(alteration.resource.name)]?.topic else {
            throw TopicRefusal(.topicNotFound(alteration.resource.name))
        }
        var settings: [TopicSetting] = []
        var removed = alteration.replacesAll ? topic.settings.map(\.name) : []
        for (name, operation) in operations {
            let newValue = try value(of: name, in: topic, after: operation)
            let setting = try sound(name, newValue).get()
            if newValue == nil { removed.append(name) } else { settings.append(setting) }
        }
        let replicas = topic.partitions.map(\.replicas.count).min() ?? 1
        let kept = topic.settings.filter { !removed.contains($0.name) }
        if let refusal = objection(to: settings, on: replicas, keeping: kept) { throw refusal }
        return .topicConfigured(topic: topic.name, settings: settings, removed: removed)
    }

    /// The new value of a topic setting, or nil to restore its default.
    private func value(
        of name: String,
        in topic: TopicRecord,
        after operation: ConfigAlteration.Operation
    ) throws(TopicRefusal) -> String? {
        guard let definition = TopicSettingDefinition.named(name) else {
            return try operation.scalarValue(of: name)
        }
        let current = clusterSettings.describe(definition, override: topic.setting(name)).value
        return try operation.result(for: name, definition.kind, current: current ?? "")
    }
}
