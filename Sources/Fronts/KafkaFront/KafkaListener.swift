/// The listener that accepted a Kafka connection.
public struct KafkaListener: Sendable, Equatable {
    /// Selects the broker addresses in responses: those of the `KafkaEndpoint`s with this name.
    public var name: String

    /// Whether the connection uses TLS, which allows SASL/PLAIN and rules out `sendfile`.
    public var isEncrypted: Bool

    /// Whether clients must authenticate with SASL; if false, they still may.
    public var requiresPassword: Bool

    public init(name: String, isEncrypted: Bool, requiresPassword: Bool) {
        self.name = name
        self.isEncrypted = isEncrypted
        self.requiresPassword = requiresPassword
    }
}
