internal import MartletClient
internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Writes records to any Kafka, each time in one transaction with the partition's checkpoint.
struct TransactionalSink: PartitionSink {
    /// Records with consecutive offsets in the source that share a batch for the target.
    private struct Span {
        let source: Int64
        var count: Int64
        var last: Delivery
    }

    /// Kafka forgets the offsets of a group that has not committed for a week.
    private static let checkpointRenewal = Duration.seconds(3_600)

    private let producer: CheckpointProducer
    private let partition: MartletClientCore.TopicPartition
    private var checkpoint: PartitionCheckpoint
    private var copied: Int64
    private var committedAt = ContinuousClock.now

    /// Fences any other mirror of the partition, and resumes at its checkpoint.
    init(
        _ client: KafkaClient,
        _ producer: CheckpointProducer,
        _ partition: MartletClientCore.TopicPartition,
        of topic: TopicDescription,
        source: String,
        logStart: Int64
    ) async throws {
        self.producer = producer
        self.partition = partition
        if let (offset, stored) = try await producer.resume(topic) {
            guard !stored.isPromoted else { throw MirrorError.promoted }
            guard stored.source == source else { throw MirrorError.topicReplaced }
            (copied, checkpoint) = (offset, stored)
            return
        }
        let index = [partition.index]
        let start = try await client.partitions.offsets(
            of: .start,
            in: topic.name,
            partitions: index
        )
        let end = try await client.partitions.offsets(of: .end, in: topic.name, partitions: index)
        guard start == end, let targetStart = end[partition.index] else {
            throw MirrorError.topicExists
        }
        let map = OffsetMap(sourceStart: logStart, targetStart: targetStart)
        checkpoint = PartitionCheckpoint(source: source, target: topic.identity, map: map)
        copied = logStart
        try await producer.commit(at: copied) { [checkpoint] _ in checkpoint }
    }

    func lastRecord() -> RecordFingerprint? { checkpoint.lastRecord }

    mutating func write(_ batches: [RecordBatch], upTo end: Int64) async throws {
        guard end > copied else { return }
        checkpoint = try await producer.commit(at: end) { [self] in try await copy(batches, in: $0)
        }
        (copied, committedAt) = (end, .now)
    }

    mutating func flush() async throws -> CopyPosition {
        if ContinuousClock.now - committedAt > Self.checkpointRenewal {
            try await producer.commit(at: copied) { [checkpoint] _ in checkpoint }
            committedAt = .now
        }
        return CopyPosition(copied: copied, map: checkpoint.map, lastRecord: checkpoint.lastRecord)
    }

    /// Writes the records with their batches' codecs, and returns the checkpoint after them.
    private func copy(
        _ batches: [RecordBatch],
        in transaction: StreamsTransaction
    ) async throws -> PartitionCheckpoint {
        var checkpoint = checkpoint
        var spans: [Span] = []
        for batch in batches {
            let codec = batch.header.attributes.codec ?? CompressionCodec.none
            let records = try batch.decodedRecords()
            for record in records {
                // Kafka's clients reject other negative timestamps, whose differences could overflow.
                let copy = ProducedRecord(
                    key: record.key,
                    value: record.value,
                    headers: Array(record.headers),
                    timestamp: min(max(record.timestamp, -1), .max - 1),
                    partition: partition.index
                )
                let delivery = try await transaction.enqueue(
                    copy,
                    to: partition.topic,
                    codec: codec
                )
                let offset = record.offset.number
                if let span = spans.last, span.source + span.count == offset,
                    delivery.follows(span.last)
                {
                    spans[spans.count - 1].count += 1
                    spans[spans.count - 1].last = delivery
                } else {
                    spans.append(Span(source: offset, count: 1, last: delivery))
                }
            }
            if let last = records.last { checkpoint.lastRecord = RecordFingerprint(last) }
        }
        try await transaction.flush()
        for span in spans {
            let target = try await span.last.result().offset - span.count + 1
            guard target.isPosition else {
                throw KafkaClientError.invalidResponse("Produce lacks the base offset")
            }
            checkpoint.map.append(
                OffsetMap.Run(source: span.source, target: target, count: span.count)
            )
        }
        return checkpoint
    }
}
