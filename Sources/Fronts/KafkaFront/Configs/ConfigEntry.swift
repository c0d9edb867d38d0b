internal import MartletKafkaWire

extension ConfigEntry {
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

    /// A broker setting that has a single source; only the replication throttle is writable.
    init(
        _ name: String,
        _ kind: SettingKind,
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
