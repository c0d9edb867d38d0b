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
                answer.configs = GroupSetting.all.filter { wanted.includes($0.name) }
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
        _ setting: GroupSetting,
        _ overrides: [TopicSetting]
    ) -> ConfigEntry {
        var synonyms = overrides.filter { $0.name == setting.name }.map {
            ConfigEntry.Synonym(name: $0.name, value: $0.value, source: .group)
        }
        if let limit = setting.numeric?.value, let value = clusterSettings[stored: limit] {
            synonyms.append(.init(name: limit.name, value: "\(value)", source: .cluster))
        }
        synonyms.append(
            .init(name: setting.brokerName, value: setting.defaultValue, source: .byDefault)
        )
        return setting.entry(value: synonyms[0].value, synonyms: synonyms)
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
        let repeated = alterations.map(\.resource).repeated
        MetadataProposer(context: context, call: call).perform(each: alterations) {
            alteration,
            state -> Plan<Void> in
            if repeated.contains(alteration.resource) {
                throw AdminError.duplicate(alteration.resource.name)
            }
            return try plan(alteration, in: state, context.reauthorized(call)).dryRun(isDryRun)
        } completion: {
            completion($0.map(\.error))
        }
    }

    private func plan(
        _ alteration: ConfigAlteration,
        in state: OperationContext,
        _ call: Call
    ) throws -> Plan<Void> {
        let (authorizer, name) = (authorizer(call), ByteSlice(alteration.resource.name))
        switch ConfigResource(rawValue: alteration.resource.type) {
        case .topic:
            return try ConfigureTopic(
                name,
                alteration.operations(),
                replacesAll: alteration.replacesAll
            ).plan(in: state)
        case .group:
            guard authorizer.authorize(.alterConfigs, .group(name)) else {
                throw AdminError.denied(.alterConfigs, .group(name))
            }
            return Plan(committing: try GroupSetting.record(for: alteration, by: authorizer))
        case let type?:
            guard authorizer.authorizeOnNodes(.alterConfigs) else {
                throw AdminError.denied(.alterConfigs, .cluster)
            }
            guard type == .broker else { throw Self.unsupportedResource }
            let (configs, isRestore) = (
                BrokerConfigs(context: context), call.scope.identity.has(.restore)
            )
            return Plan(committing: try configs.record(for: alteration, isRestore: isRestore))
        case nil: throw Self.unsupportedResource
        }
    }
}
