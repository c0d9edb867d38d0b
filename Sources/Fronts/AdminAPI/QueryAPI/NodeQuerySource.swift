internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletQuery
internal import MartletSchemas
internal import MartletServices

/// Reads for a query with the caller's rights.
final class NodeQuerySource: QuerySource {
    private let caller: Caller
    private let keys: any KeyspaceAPI
    private let kafka: KafkaTopicSource
    private let schemas: SchemaRegistry

    /// Read at most once after each fetch, since every binary key can seem to name another schema.
    private var known: DecodingSchemas?

    private init(
        _ caller: Caller,
        _ keys: any KeyspaceAPI,
        _ kafka: any KafkaCluster,
        _ schemas: SchemaRegistry
    ) {
        self.caller = caller
        self.keys = keys
        self.kafka = KafkaTopicSource(kafka)
        self.schemas = schemas
    }

    /// Runs `body` with a source that is valid until it returns.
    static func with<Value>(
        _ caller: Caller,
        keyspace: String?,
        _ schemas: SchemaRegistry,
        _ body: (NodeQuerySource) async throws -> Value
    ) async throws -> Value {
        if let keyspace { try QueryError.validate(keyspace: keyspace) }
        let keys = try await caller.client.keyspace(keyspace)
        return try await caller.client.withStreams {
            try await body(NodeQuerySource(caller, keys, $0, schemas))
        }
    }

    func topics() -> any TopicSource {
        known = nil
        return kafka
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) async throws -> RangeResponse {
        try await keys.call(request, keyspace: name)
    }

    func decoder(ofSchema id: Int32) async throws -> SchemaDecoder? {
        if known == nil { known = try await DecodingSchemas(schemas, for: caller) }
        return try known?.schema(id: id)?.queryDecoder
    }
}
