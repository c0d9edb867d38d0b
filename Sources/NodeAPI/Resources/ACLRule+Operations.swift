internal import MartletController
internal import MartletModel

extension ACLRule.ResourceType {
    /// The types that requests check, which the tools offer; the others exist for copies of Kafka's ACLs.
    public static let checked: [Self] = [
        .topic, .group, .transactionalID, .keyspace, .subject, .flagSet, .service, .cacheKey,
        .cluster,
    ]

    /// The operations that some request checks on this type.
    public var operations: [ACLRule.Operation] {
        let configs: [ACLRule.Operation] = [.describeConfigs, .alterConfigs]
        let own: [ACLRule.Operation] =
            switch self {
            case .topic: [.read, .write, .create, .delete, .alter, .describe] + configs
            case .group: [.read, .delete, .describe] + configs
            case .transactionalID: [.write, .describe]
            case .cluster:
                [.create, .alter, .describe] + configs + [.idempotentWrite, .clusterAction]
            case .delegationToken, .user: []
            case .keyspace, .subject, .flagSet, .service, .cacheKey:
                ACLResourceType.allCases.filter { $0.name == rawValue }.flatMap(\.checkedOperations)
                    .compactMap { ACLRule.Operation(rawValue: $0.name) }
            }
        return own + [.all]
    }

    /// What messages call a resource of this type.
    public var noun: String {
        switch self {
        case .group: "consumer group"
        case .transactionalID: "transactional ID"
        case .subject: "schema subject"
        default: rawValue.replacing("-", with: " ")
        }
    }
}

extension ACLRule.Operation {
    /// Those that apply to some type.
    public static let checked = allCases.filter { operation in
        ACLRule.ResourceType.checked.contains { $0.operations.contains(operation) }
    }
}

extension ACLRule {
    /// What an application needs on the names that start with a prefix, as far as a type can have them.
    public static func application(_ user: String, prefix: String) -> [ACLRule] {
        let keys = ACLResource.keys(of: KeyspaceName.ofDefault, prefix: prefix).name.text
        let needs: [(type: ResourceType, operations: [Operation])] = [
            (.keyspace, [.read, .write]), (.topic, [.read, .write, .create, .describeConfigs]),
            (.group, [.read, .describeConfigs]), (.transactionalID, [.write]),
            (.subject, [.read, .write]), (.cacheKey, [.read, .write]),
        ]
        return needs.filter { $0.type != .topic || TopicName.isSound(prefix + "a") }.flatMap {
            need in
            need.operations.map { operation in
                var rule = ACLRule(
                    user: ACLBinding.principal(of: user),
                    operation: operation,
                    resourceType: need.type,
                    resourceName: need.type == .keyspace ? keys : prefix
                )
                rule.prefix = true
                return rule
            }
        }
    }
}
