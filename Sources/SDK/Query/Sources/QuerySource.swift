package import MartletClientCore
package import MartletModel

/// Converts a key or value in Confluent's wire format, including its five-byte header, to JSON.
package struct SchemaDecoder: Sendable {
    let memoryBytes: Int
    let decode: @Sendable ([UInt8]) throws -> JSONValue
}

/// Thrown by a source that was given no registry, and cannot reach the cluster's own.
///
/// Keys then stay bytes, because most numeric ones look like a schema's header; values fail with `cause`.
package struct RegistryUnreachable: Error {
    let cause: any Error

    package init(_ cause: any Error) { self.cause = cause }
}

/// The cluster that a query reads; calls never overlap.
package protocol QuerySource {
    /// Called only by a query that reads a topic.
    func topics() async throws -> any TopicSource

    /// Reads keys; nil is the keyspace of the table `keys`.
    func range(_ request: RangeRequest, inKeyspace name: String?) async throws -> RangeResponse

    /// Returns nil if there is no such schema, or no registry.
    func decoder(ofSchema id: Int32) async throws -> SchemaDecoder?
}

/// The topics that a query reads.
package protocol TopicSource {
    /// The topics that the user may see.
    func names() async throws -> [String]

    /// Differs once the topic has been deleted and created again.
    func topicID(of topic: String) async throws -> String

    func offsets(of query: OffsetQuery, in topic: String) async throws -> [Int32: Int64]

    /// Returns at least one batch, committed or not; nil if the partition does not have the offset.
    func fetch(
        _ partition: TopicPartition,
        from offset: Int64,
        bytesMax: Int
    ) async throws -> RecordPage?
}

/// The committed batches of one fetch.
package struct RecordPage: Sendable {
    let batches: [RecordBatch]
    let nextOffset: Int64

    /// The size of the response, which includes aborted batches.
    let byteCount: Int
}
