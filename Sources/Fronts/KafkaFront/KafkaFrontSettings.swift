/// What an operator decides about Kafka's port.
public struct KafkaFrontSettings: Sendable, Equatable {
    /// How long a login holds, after which the client is to log in again (KIP-368); nil: for as long as
    /// it is connected.
    public var sessionNanoseconds: UInt64?

    /// Where this node keeps its records, for administrators.
    public var dataDirectory = ""

    public init() {}
}
