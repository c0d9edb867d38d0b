/// How a topic's records map to subjects of the schema registry.
public enum SubjectNameStrategy: Sendable, Hashable, CaseIterable {
    /// `TOPIC-key` and `TOPIC-value`.
    case topicName

    /// The full name of the schema's record or message.
    case recordName

    /// `TOPIC-` and the full name of the schema's record or message.
    case topicRecordName
}

/// Asks whether a schema ID is registered under the subject of a topic's keys or values.
public struct SchemaIDQuery: Sendable, Hashable {
    public let id: Int32
    public let isKey: Bool
    public let strategy: SubjectNameStrategy

    public init(id: Int32, isKey: Bool, strategy: SubjectNameStrategy) {
        self.id = id
        self.isKey = isKey
        self.strategy = strategy
    }
}

/// Looks up schema IDs in a tenant's registry, off the shards' threads.
public protocol SchemaIDVerifier: Sendable {
    /// Calls `completion` exactly once, on any thread, with the queries whose IDs are registered.
    ///
    /// The answer includes every registration that was acknowledged before the call, on any node. It is
    /// nil if the registry cannot be read. `topic` is the name within the tenant.
    func verify(
        _ queries: [SchemaIDQuery],
        topic: String,
        tenant: String,
        completion: @escaping @Sendable (Set<SchemaIDQuery>?) -> Void
    )
}
