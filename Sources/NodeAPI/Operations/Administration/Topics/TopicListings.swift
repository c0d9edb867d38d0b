public import MartletController
public import MartletModel

/// Lists the topics of the caller's tenant that it may describe, with their names in that tenant.
public struct ListTopics: TopicOperation {
    public let freshness: MetadataFreshness

    public init(_ freshness: MetadataFreshness) { self.freshness = freshness }

    public var action: String { "Metadata" }

    public func plan(
        in context: OperationContext
    ) throws -> Plan<[(record: TopicRecord, name: String)]> {
        let all = context.image.topics(of: try context.ownTenant()).map {
            (record: $0, name: TenantName.localName(of: $0.name))
        }
        let permissions = context.authority.permissions
        return Plan(
            all.filter { permissions?.permits(.describe, .topic(ByteSlice($0.name))) == true }
        )
    }
}

/// Reads the effective settings of one of the caller's topics.
public struct DescribeTopicSettings: TopicOperation {
    private let name: ByteSlice

    public init(_ name: ByteSlice) { self.name = name }

    public var action: String { "DescribeConfigs" }
    public var freshness: MetadataFreshness { .currentIfAvailable }

    public func plan(in context: OperationContext) throws -> Plan<[ConfigEntry]> {
        let topic = try context.topic(name, for: .describeConfigs)
        return Plan(
            TopicSettingDefinition.all.map { context.clusterSettings.describe($0, of: topic) }
        )
    }
}
