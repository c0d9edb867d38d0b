internal import MartletAPIKit
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletNodeClient
internal import MartletQuery
internal import MartletSchemaRegistry
internal import MartletSchemas

/// Reads for a query through this node's fronts, as the caller.
final class NodeQuerySource: QuerySource {
    private let caller: Caller
    private let keyspace: String?
    private let schemas: SchemaRegistry
    private let kafka: Result<KafkaTopicSource, any Error>
    private let connect: () async throws -> EtcdClient
    private var etcd: EtcdClient?

    /// Read at most once after each fetch, since every binary key can seem to name another schema.
    private var known: DecodingSchemas?

    private init(
        _ caller: Caller,
        keyspace: String?,
        _ schemas: SchemaRegistry,
        kafka: Result<KafkaTopicSource, any Error>,
        connect: @escaping () async throws -> EtcdClient
    ) {
        self.caller = caller
        self.keyspace = keyspace
        self.schemas = schemas
        self.kafka = kafka
        self.connect = connect
    }

    /// Runs `body` with a source, whose connections end with the call.
    static func with<Value>(
        _ caller: Caller,
        keyspace: String?,
        _ schemas: SchemaRegistry,
        _ body: (NodeQuerySource) async throws -> Value
    ) async throws -> Value {
        if let keyspace { try QueryError.validate(keyspace: keyspace) }
        return try await caller.client.withEtcdConnector { connect in
            func source(_ kafka: Result<KafkaTopicSource, any Error>) -> NodeQuerySource {
                NodeQuerySource(caller, keyspace: keyspace, schemas, kafka: kafka, connect: connect)
            }
            var isConnected = false
            do {
                return try await caller.client.withKafka { client in
                    isConnected = true
                    return try await body(source(.success(KafkaTopicSource(client))))
                }
            } catch {
                // A query of keys also works on a node without a Kafka listener.
                guard !isConnected else { throw error }
                return try await body(source(.failure(error)))
            }
        }
    }

    func topics() throws -> any TopicSource {
        known = nil
        return try kafka.get()
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) async throws -> RangeResponse {
        let client = if let etcd { etcd } else { try await connect() }
        etcd = client
        return try await client.call(.range, request, keyspace: name ?? keyspace)
    }

    func decoder(ofSchema id: Int32) async throws -> SchemaDecoder? {
        if known == nil { known = try await DecodingSchemas(schemas, for: caller) }
        return try known?.schema(id: id)?.queryDecoder
    }
}
