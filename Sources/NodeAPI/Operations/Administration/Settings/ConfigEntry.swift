/// The origin of a setting's value, numbered as in Kafka's DescribeConfigs.
public enum ConfigSource: Int8, Sendable {
    case topic = 1

    /// Stored in the cluster for one broker (DYNAMIC_BROKER_CONFIG).
    case broker = 2

    /// Stored in the cluster for all brokers (DYNAMIC_DEFAULT_BROKER_CONFIG).
    case cluster = 3

    /// Given to the node at startup (STATIC_BROKER_CONFIG).
    case node = 4
    case byDefault = 5
    case group = 8
}

/// A setting with its effective value, as DescribeConfigs and CreateTopics report it.
public struct ConfigEntry: Sendable {
    public struct Synonym: Sendable {
        public let name: String
        public let value: String?
        public let source: ConfigSource

        public init(name: String, value: String?, source: ConfigSource) {
            self.name = name
            self.value = value
            self.source = source
        }
    }

    public let name: String
    public let kind: SettingKind
    public var value: String?
    public let source: ConfigSource

    /// Every place where the setting has a value, highest precedence first (KIP-226).
    public let synonyms: [Synonym]
    public var documentation: String?
    public let isReadOnly: Bool

    public init(
        name: String,
        kind: SettingKind,
        value: String?,
        source: ConfigSource,
        synonyms: [Synonym],
        documentation: String? = nil,
        isReadOnly: Bool = false
    ) {
        self.name = name
        self.kind = kind
        self.value = value
        self.source = source
        self.synonyms = synonyms
        self.documentation = documentation
        self.isReadOnly = isReadOnly
    }
}
