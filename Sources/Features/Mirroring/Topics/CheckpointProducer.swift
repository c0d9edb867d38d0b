internal import MartletClient
internal import MartletClientCore
internal import MartletModel

/// The transactions of one partition's mirror, each of which commits the partition's checkpoint.
///
/// Its errors are `KafkaClientError`s, like those of the mirror's other requests.
struct CheckpointProducer {
    /// How long a failed request is retried before the mirror reports it.
    private static let timeout = Duration.seconds(15)

    private let producer: TransactionalProducer
    private let client: KafkaClient
    private let partition: MartletClientCore.TopicPartition

    /// Runs `body` with the producer of a partition, which fences no other until `resume` is called.
    static func with<Value>(
        _ client: KafkaClient,
        _ partition: MartletClientCore.TopicPartition,
        of topic: TopicDescription,
        _ body: (CheckpointProducer) async throws -> Value
    ) async throws -> Value {
        let limit = topic["max.message.bytes"].flatMap { Int($0) } ?? .max
        var configuration = ProducerConfiguration(linger: timeout)
        configuration.batchBytes = max(1, min(MirrorLimits.translatedBatchBytes, limit / 2))
        configuration.deliveryTimeout = timeout
        configuration.extendsTimeoutOnProgress = true
        // Offsets are mapped by whole batches.
        configuration.splitsBatches = false
        configuration.sharesConnections = true
        return try await StreamsClient(core: client).withUnfencedProducer(
            id: "martlet-mirror-\(partition.topic)-\(partition.index)",
            configuration
        ) { try await body(CheckpointProducer(producer: $0, client: client, partition: partition)) }
    }

    /// Fences the partition's previous producer.
    ///
    /// Returns the position and checkpoint of the last transaction for this incarnation of the topic.
    func resume(_ topic: TopicDescription) async throws -> (Int64, PartitionCheckpoint)? {
        do {
            try await producer.fenceOthers()
        } catch {
            throw error.kafkaCause
        }
        let offsets = try await client.groupOffsets(PartitionCheckpoint.group, in: partition)
        guard let stored = offsets[partition] else { return nil }
        let checkpoint = try PartitionCheckpoint.decode(stored)
        return checkpoint.target == topic.identity ? (stored.offset, checkpoint) : nil
    }

    /// Commits what `write` adds to a transaction, together with the checkpoint that it returns.
    @discardableResult
    func commit(
        at position: Int64,
        _ write: (StreamsTransaction) async throws -> PartitionCheckpoint
    ) async throws -> PartitionCheckpoint {
        do {
            return try await producer.withTransaction { transaction in
                let checkpoint = try await write(transaction)
                let metadata = try checkpoint.encoded.text
                try await transaction.commitOffsets(
                    [
                        .init(topic: partition.topic, partition: partition.index):
                            .init(offset: position, metadata: metadata)
                    ],
                    for: GroupMetadata(groupID: PartitionCheckpoint.group)
                )
                return checkpoint
            }
        } catch {
            throw error.kafkaCause
        }
    }
}
