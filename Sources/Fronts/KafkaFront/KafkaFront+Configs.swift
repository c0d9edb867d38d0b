internal import Bytes
internal import Controller
internal import Groups
internal import KafkaWire

/// Kafka's numbers for where a setting comes from.
enum ConfigSource: Int8 {
    case topic = 1

    /// Said to the cluster, of one node or of all.
    case throttledNode = 2
    case throttledNodes = 3

    /// Said to the node when it started.
    case node = 4
    case byDefault = 5
    case group = 8

    static func of(_ definition: TopicSettingDefinition, in topic: TopicRecord) -> ConfigSource {
        topic.setting(definition.name) == nil ? .byDefault : .topic
    }
}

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
                answer.errorMessage = "there is no topic '\(wanted.resourceName)'"
                break
            }
            answer.configs = TopicSettingDefinition.all
                .filter { wanted.includes($0.name) }
                .map { describe($0, of: entry.topic, request) }
        case .broker: describeBroker(wanted, request, &answer)
        case .group:
            do throws(TopicRefusal) {
                let group = try GroupSetting.groupID(wanted.resourceName)
                let overrides = shard.metadata?.settings(ofGroup: group) ?? []
                answer.configs = GroupSetting.allCases.filter { wanted.includes($0.rawValue) }
                    .map { describe($0, overrides, request) }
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
        "only topics (2), brokers (4) and groups (32) have settings"
    )

    private func describe(
        _ setting: GroupSetting,
        _ overrides: [TopicSetting],
        _ request: DescribeConfigsRequest
    ) -> DescribeConfigsResponse.Config {
        let inherited = DescribeConfigsResponse.Synonym(
            name: setting.brokerName,
            value: setting.defaultValue,
            source: ConfigSource.byDefault.rawValue
        )
        let own = overrides.filter { $0.name == setting.rawValue }.map {
            DescribeConfigsResponse.Synonym(
                name: $0.name,
                value: $0.value,
                source: ConfigSource.group.rawValue
            )
        }
        let effective = own.first ?? inherited
        return DescribeConfigsResponse.Config(
            name: setting.rawValue,
            value: effective.value,
            configSource: effective.source,
            synonyms: request.includeSynonyms ? own + [inherited] : [],
            configType: setting.kind.rawValue,
            documentation: request.includeDocumentation ? setting.documentation : nil
        )
    }

    private func describe(
        _ definition: TopicSettingDefinition,
        of topic: TopicRecord,
        _ request: DescribeConfigsRequest
    ) -> DescribeConfigsResponse.Config {
        let own = topic.setting(definition.name)
        let initial = DescribeConfigsResponse.Synonym(
            name: BrokerSetting.name(ofTopicSetting: definition.name) ?? definition.name,
            value: definition.initial,
            source: ConfigSource.byDefault.rawValue
        )
        let synonyms =
            own.map {
                [
                    DescribeConfigsResponse.Synonym(
                        name: definition.name,
                        value: $0,
                        source: ConfigSource.topic.rawValue
                    ), initial,
                ]
            } ?? [initial]
        return DescribeConfigsResponse.Config(
            name: definition.name,
            value: own ?? definition.initial,
            configSource: ConfigSource.of(definition, in: topic).rawValue,
            synonyms: request.includeSynonyms ? synonyms : [],
            configType: definition.kind.rawValue,
            documentation: request.includeDocumentation ? definition.documentation : nil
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
        guard let definition = TopicSettingDefinition.named(name), definition.kind == .list else {
            return try operation.scalarValue(of: name)
        }
        let present = (topic.setting(name) ?? definition.initial).split(separator: ",")
        switch operation {
        case .set(let value): return value
        case .delete: return nil
        case .append(let value):
            let given = definition.canonical(value).split(separator: ",")
            return (present + given).once.joined(separator: ",")
        case .subtract(let value):
            let given = definition.canonical(value).split(separator: ",")
            return present.filter { !given.contains($0) }.joined(separator: ",")
        }
    }
}
