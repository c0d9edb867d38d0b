/// One Kafka listener of a node, as it is advertised to clients.
public struct KafkaEndpoint: Sendable, Equatable {
    /// The name of the listener that a plain `--kafka` flag opens.
    public static let defaultName = "default"

    /// The listener's name, case-sensitive; clients are given the addresses of the listeners that have
    /// the same name as the one they are connected to.
    public var name: String

    /// The advertised address, `host:port`.
    public var address: String

    public init(name: String, address: String) {
        self.name = name
        self.address = address
    }
}

extension NodeRecord {
    /// The node's listeners; a record that lists none has a default listener at `kafkaAddress`.
    public var advertisedKafkaEndpoints: [KafkaEndpoint] {
        guard kafkaEndpoints.isEmpty, !kafkaAddress.isEmpty else { return kafkaEndpoints }
        return [KafkaEndpoint(name: KafkaEndpoint.defaultName, address: kafkaAddress)]
    }
}
