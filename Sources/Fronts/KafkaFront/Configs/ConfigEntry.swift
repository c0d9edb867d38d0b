internal import MartletKafkaWire

/// The origin of a setting's value, numbered as in Kafka's DescribeConfigs.
enum ConfigSource: Int8 {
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
struct ConfigEntry {
    struct Synonym {
        let name: String
        let value: String?
        let source: ConfigSource
    }

    let name: String
    let kind: TopicSettingDefinition.Kind
    var value: String?
    let source: ConfigSource

    /// Every place where the setting has a value, highest precedence first (KIP-226).
    let synonyms: [Synonym]
    var documentation: String?
    var isReadOnly = false

    func response(to request: DescribeConfigsRequest) -> DescribeConfigsResponse.Config {
        let shown = request.includeSynonyms ? synonyms : []
        return DescribeConfigsResponse.Config(
            name: name,
            value: value,
            readOnly: isReadOnly,
            configSource: source.rawValue,
            synonyms: shown.map {
                DescribeConfigsResponse.Synonym(
                    name: $0.name,
                    value: $0.value,
                    source: $0.source.rawValue
                )
            },
            configType: kind.rawValue,
            documentation: request.includeDocumentation ? documentation : nil
        )
    }
}

extension ConfigEntry {
    /// A broker setting that has a single source; only the replication throttle is writable.
    init(
        _ name: String,
        _ kind: TopicSettingDefinition.Kind,
        _ value: String?,
        _ source: ConfigSource = .byDefault
    ) {
        self.init(
            name: name,
            kind: kind,
            value: value,
            source: source,
            synonyms: [Synonym(name: name, value: value, source: source)],
            isReadOnly: BrokerThrottle(rawValue: name) == nil
        )
    }
}
