internal import MartletBytes
internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Writes records to any Kafka, each time in one transaction with the partition's checkpoint.
struct TransactionalSink: PartitionSink {
    /// A batch for the target, and the source offsets of its records with targets that count from 0.
    private struct Outgoing {
        var builder: BatchBuilder
        let codec: CompressionCodec
        var runs: [OffsetMap.Run] = []
    }

    /// Kafka forgets the offsets of a group that has not committed for a week.
    private static let checkpointRenewal = Duration.seconds(3_600)

    private var producer: TransactionalProducer
    private var checkpoint: PartitionCheckpoint
    private var copied: Int64
    private var committedAt = ContinuousClock.now
    private let batchBytes: Int

    /// Fences any other mirror of the partition, and resumes at its checkpoint.
    init(
        _ client: KafkaClient,
        _ partition: TopicPartition,
        of topic: TopicDescription,
        source: String,
        logStart: Int64
    ) async throws {
        producer = try await TransactionalProducer(client, partition)
        let limit = topic["max.message.bytes"].flatMap { Int($0) } ?? .max
        batchBytes = min(Limits.translatedBatchBytes, limit / 2)
        if let (offset, stored) = try await producer.checkpoint(of: topic) {
            guard !stored.isPromoted else { throw MirrorError.promoted }
            guard stored.source == source else { throw MirrorError.topicReplaced }
            (copied, checkpoint) = (offset, stored)
            return
        }
        let index = [partition.index]
        let start = try await client.offsets(of: .start, in: topic.name, partitions: index)
        let end = try await client.offsets(of: .end, in: topic.name, partitions: index)
        guard start == end, let targetStart = end[partition.index] else {
            throw MirrorError.topicExists
        }
        let map = OffsetMap(sourceStart: logStart, targetStart: targetStart)
        checkpoint = PartitionCheckpoint(source: source, target: topic.identity, map: map)
        copied = logStart
        try await producer.commit(checkpoint, at: copied)
    }

    func lastRecord() -> RecordFingerprint? { checkpoint.lastRecord }

    mutating func write(_ batches: [RecordBatch], upTo end: Int64) async throws {
        guard end > copied else { return }
        let outgoing = try repack(batches)
        let bases = try await producer.produce(outgoing.map { ($0.bytes, $0.count) })
        for (batch, base) in zip(outgoing, bases) {
            for var run in batch.runs {
                run.target += base
                checkpoint.map.append(run)
            }
        }
        try await producer.commit(checkpoint, at: end)
        (copied, committedAt) = (end, .now)
    }

    mutating func flush() async throws -> CopyPosition {
        if ContinuousClock.now - committedAt > Self.checkpointRenewal {
            try await producer.commit(checkpoint, at: copied)
            committedAt = .now
        }
        return CopyPosition(copied: copied, map: checkpoint.map)
    }

    /// Joins small batches, because a Produce request takes only one, and closes the gaps in them.
    private mutating func repack(
        _ batches: [RecordBatch]
    ) throws -> [(bytes: ByteSlice, count: Int, runs: [OffsetMap.Run])] {
        var sealed: [(bytes: ByteSlice, count: Int, runs: [OffsetMap.Run])] = []
        var sequence = producer.sequence
        var open: Outgoing?
        func seal(as producer: TransactionalProducer) throws {
            guard var batch = open.take() else { return }
            guard let payload = batch.codec.compressed(batch.builder.records) else {
                throw BatchError.compressionFailed(batch.codec)
            }
            batch.builder.sign(producer.id, producer.epoch, baseSequence: sequence)
            sequence = (sequence &+ Int32(batch.builder.recordCount)) & .max
            sealed.append(
                (batch.builder.batch(holding: payload), batch.builder.recordCount, batch.runs)
            )
        }
        for batch in batches {
            let codec = batch.header.attributes.codec ?? CompressionCodec.none
            let records = try batch.decodedRecords()
            for record in records {
                let size =
                    (record.key?.count ?? 0) + (record.value?.count ?? 0)
                    + record.headers.reduce(0) { $0 + $1.name.count + ($1.value?.count ?? 0) }
                if open?.codec != codec || (open?.builder.byteCount ?? 0) + size > batchBytes {
                    try seal(as: producer)
                    let attributes = BatchAttributes(codec: codec, isTransactional: true)
                    open = Outgoing(builder: BatchBuilder(attributes: attributes), codec: codec)
                }
                Self.add(record, to: &open)
            }
            if let last = records.last { checkpoint.lastRecord = RecordFingerprint(last) }
        }
        try seal(as: producer)
        return sealed
    }

    private static func add(_ record: Record, to open: inout Outgoing?) {
        guard var batch = open.take() else { return }
        let offset = record.offset.number
        if let last = batch.runs.last, last.source + last.count == offset {
            batch.runs[batch.runs.count - 1].count += 1
        } else {
            let index = Int64(batch.builder.recordCount)
            batch.runs.append(OffsetMap.Run(source: offset, target: index, count: 1))
        }
        // Kafka's clients reject other negative timestamps, whose differences could overflow.
        batch.builder.add(
            key: record.key,
            value: record.value,
            timestamp: min(max(record.timestamp, -1), .max - 1),
            headers: Array(record.headers)
        )
        open = batch
    }
}
