internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Kafka's resource types in the config APIs.
enum ConfigResource: Int8 {
    case topic = 2
    case broker = 4
    case brokerLogger = 8
    case clientMetrics = 16
    case group = 32

    func aclResource(named name: String) -> ACLResource {
        switch self {
        case .topic: .topic(ByteSlice(name))
        case .group: .group(ByteSlice(name))
        case .broker, .brokerLogger, .clientMetrics: .cluster
        }
    }
}

extension DescribeConfigsRequest.Resource {
    /// Whether the setting was asked for; both a null and an empty key list mean all settings.
    func includes(_ name: String) -> Bool {
        configurationKeys.map { $0.isEmpty || $0.contains(name) } ?? true
    }
}

extension [TopicSetting] {
    /// The settings that AlterConfigs resets; the others hold state, such as an import or a deletion pause.
    var replaceableNames: [String] {
        map(\.name).filter {
            $0 != TopicSettingDefinition.importSource.name && !InternalSetting.names.contains($0)
        }
    }
}

/// Serves the APIs that describe, alter and list the settings of topics, groups and brokers.
///
/// It runs on the home shard.
struct ConfigHandler: RequestHandler {
    unowned let context: HandlerContext

    func describeConfigs(_ request: DescribeConfigsRequest, _ call: Call) {
        let resources = request.resources.once {
            ExactName("\($0.resourceType) \($0.resourceName)")
        }
        .map { describe($0, request, call) }
        reply(DescribeConfigsResponse(resources: resources), to: call)
    }

    private func describe(
        _ wanted: DescribeConfigsRequest.Resource,
        _ request: DescribeConfigsRequest,
        _ call: Call
    ) -> DescribeConfigsResponse.Resource {
        var answer = DescribeConfigsResponse.Resource(
            errorMessage: nil,
            resourceType: wanted.resourceType,
            resourceName: wanted.resourceName
        )
        let type = ConfigResource(rawValue: wanted.resourceType)
        if let resource = type?.aclResource(named: wanted.resourceName),
            !authorizer(call).authorize(.describeConfigs, resource)
        {
            let error = AdminError.denied(.describeConfigs, resource)
            (answer.errorCode, answer.errorMessage) = (error.code, error.message)
            return answer
        }
        switch type {
        case .topic:
            guard let entry = authorizer(call).topic(named: ByteSlice(wanted.resourceName)) else {
                answer.errorCode = .missingTopic(ByteSlice(wanted.resourceName))
                answer.errorMessage = "topic '\(wanted.resourceName)' does not exist"
                break
            }
            answer.configs = TopicSettingDefinition.all
                .filter { wanted.includes($0.name) }
                .map { clusterSettings.describe($0, of: entry.topic) }
                .map { $0.response(to: request) }
        case .broker: BrokerConfigs(context: context).describe(wanted, request, &answer)
        case .group:
            do throws(AdminError) {
                let group = call.scope.storedID(try GroupSetting.groupID(wanted.resourceName))
                let overrides = shard.metadata?.settings(ofGroup: group) ?? []
                answer.configs = GroupSetting.definitions.filter { wanted.includes($0.rawValue) }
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

    private static let unsupportedResource = AdminError(
        .invalidRequest,
        "unsupported resource type: expected topic (2), broker (4) or group (32)"
    )

    private func describe(
        _ setting: any GroupSettingDefinition,
        _ overrides: [TopicSetting]
    ) -> ConfigEntry {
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

    /// Replaces all settings of each resource; those that are not named return to their defaults.
    func alterConfigs(_ request: AlterConfigsRequest, _ call: Call) {
        let alterations = request.resources.map { ConfigAlteration($0) }
        alter(alterations, isDryRun: request.validateOnly, call) { errors in
            let resources = zip(request.resources, errors).map { resource, error in
                AlterConfigsResponse.Resource(
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message,
                    resourceType: resource.resourceType,
                    resourceName: resource.resourceName
                )
            }
            reply(AlterConfigsResponse(resources: resources), to: call)
        }
    }

    /// Changes only the named settings (KIP-339).
    func alterIncrementally(_ request: IncrementalAlterConfigsRequest, _ call: Call) {
        let alterations = request.resources.map { ConfigAlteration($0) }
        alter(alterations, isDryRun: request.validateOnly, call) { errors in
            let resources = zip(request.resources, errors).map { resource, error in
                IncrementalAlterConfigsResponse.Resource(
                    errorCode: error?.code ?? .none,
                    errorMessage: error?.message,
                    resourceType: resource.resourceType,
                    resourceName: resource.resourceName
                )
            }
            reply(IncrementalAlterConfigsResponse(resources: resources), to: call)
        }
    }

    /// Lists the resources with settings (KIP-1142); version 0 lists only client metrics, of which there are none.
    func listConfigResources(_ request: ListConfigResourcesRequest, _ call: Call) {
        guard request.resourceTypes.allSatisfy({ ConfigResource(rawValue: $0) != nil }) else {
            return reply(ListConfigResourcesResponse(errorCode: .unsupportedVersion), to: call)
        }
        func isWanted(_ resource: ConfigResource) -> Bool {
            call.version >= 1
                && (request.resourceTypes.isEmpty
                    || request.resourceTypes.contains(resource.rawValue))
        }
        var response = ListConfigResourcesResponse()
        if isWanted(.topic) {
            response.configResources += authorizer(call).topics(for: .describe).map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: $0.name.text,
                    resourceType: ConfigResource.topic.rawValue
                )
            }
        }
        if isWanted(.group) {
            response.configResources += (shard.metadata?.groupConfigs ?? []).compactMap {
                call.scope.visibleID($0.group, as: .group)
            }.map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: $0.text,
                    resourceType: ConfigResource.group.rawValue
                )
            }
        }
        if isWanted(.broker) {
            response.configResources += brokers.brokers.map {
                ListConfigResourcesResponse.ConfigResource(
                    resourceName: "\($0.id.number)",
                    resourceType: ConfigResource.broker.rawValue
                )
            }
        }
        reply(response, to: call)
    }

    private func alter(
        _ alterations: [ConfigAlteration],
        isDryRun: Bool,
        _ call: Call,
        completion: @escaping ([AdminError?]) -> Void
    ) {
        ImportGuard(context: context).screen(records(for: alterations, call)) { changes in
            guard !isDryRun else { return completion(changes.map(\.error)) }
            MetadataProposer(context: context, call: call).propose(changes, completion: completion)
        }
    }

    private func records(
        for alterations: [ConfigAlteration],
        _ call: Call
    ) -> [MetadataProposer.Change] {
        let repeated = alterations.map(\.resource).repeated
        return alterations.map { alteration -> MetadataProposer.Change in
            guard !repeated.contains(alteration.resource) else {
                return .failure(.duplicate(alteration.resource.name))
            }
            do throws(AdminError) {
                return .success(try record(for: alteration, call))
            } catch {
                return .failure(error)
            }
        }
    }

    private func record(
        for alteration: ConfigAlteration,
        _ call: Call
    ) throws(AdminError) -> ClusterRecord? {
        let type = ConfigResource(rawValue: alteration.resource.type)
        if let resource = type?.aclResource(named: alteration.resource.name) {
            let authorizer = authorizer(call)
            let isAllowed =
                resource == .cluster
                ? authorizer.authorizeOnNodes(.alterConfigs)
                : authorizer.authorize(.alterConfigs, resource)
            guard isAllowed else { throw .denied(.alterConfigs, resource) }
        }
        switch type {
        case .topic: return try topicRecord(for: alteration, call)
        case .broker: return try BrokerConfigs(context: context).record(for: alteration)
        case .group: return try GroupSetting.record(for: alteration, by: authorizer(call))
        case .brokerLogger, .clientMetrics, nil: throw Self.unsupportedResource
        }
    }

    private func topicRecord(
        for alteration: ConfigAlteration,
        _ call: Call
    ) throws(AdminError) -> ClusterRecord {
        let operations = try alteration.operations()
        guard let topic = authorizer(call).topic(named: ByteSlice(alteration.resource.name))?.topic
        else {
            throw AdminError(.topicNotFound(alteration.resource.name))
        }
        let validator = TopicSettingValidator(context: context)
        var settings: [TopicSetting] = []
        var removed = alteration.replacesAll ? topic.settings.replaceableNames : []
        for (name, operation) in operations {
            let newValue = try value(of: name, in: topic, after: operation)
            let setting = try validator.validate(name, newValue).get()
            if newValue == nil { removed.append(name) } else { settings.append(setting) }
        }
        // Compaction would delete the system topics' records, which have no keys.
        if SystemTopic.isReserved(topic.name),
            settings.contains(where: { $0.name == "cleanup.policy" && $0.value != "delete" })
                || removed.contains("cleanup.policy")
                    && !settings.contains(where: { $0.name == "cleanup.policy" })
        {
            throw AdminError(.invalidConfig, "a system topic must keep cleanup.policy=delete")
        }
        if SystemTopic.isReserved(topic.name),
            settings.contains(where: { $0.name == TopicSettingDefinition.importSource.name })
        {
            throw AdminError(.invalidConfig, "a system topic cannot be imported")
        }
        let replicas = topic.partitions.map(\.replicas.count).min() ?? 1
        let kept = topic.settings.filter { !removed.contains($0.name) }
        if let error = validator.conflict(in: settings, replicas: replicas, keeping: kept) {
            throw error
        }
        let result = kept.filter { old in !settings.contains { $0.name == old.name } } + settings
        if let error = validator.remoteStorageConflict(in: result, of: topic.name, was: topic) {
            throw error
        }
        let record = ClusterRecord.topicConfigured(
            topic: topic.name,
            settings: settings,
            removed: removed
        )
        if (settings.map(\.name) + removed).contains(where: TopicSettingDefinition.isOfPlacement) {
            // The preview also makes a dry run report a constraint that cannot be met.
            guard let image = shard.metadata, image.isPlacementEnabled else {
                throw AdminError(.placement(.notEnabled))
            }
            if let error = image.preview(record).adminError { throw error }
        }
        return record
    }

    /// The new value of a topic setting, or nil to restore its default.
    private func value(
        of name: String,
        in topic: TopicRecord,
        after operation: ConfigAlteration.Operation
    ) throws(AdminError) -> String? {
        guard let definition = TopicSettingDefinition.named(name) else {
            return try operation.scalarValue(of: name)
        }
        let current = clusterSettings.describe(definition, override: topic.setting(name)).value
        return try operation.result(for: name, definition.kind, current: current ?? "")
    }
}
