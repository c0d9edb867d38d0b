internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Writes one partition's copy.
///
/// After an error, a new sink must be opened.
protocol PartitionSink {
    /// The last copied record, with its offset in the source; nil if there is none to compare.
    func lastRecord() async throws -> RecordFingerprint?

    /// Writes everything that the source has between the previous write's end and `end`.
    mutating func write(_ batches: [RecordBatch], upTo end: Int64) async throws

    /// Waits for all writes, and returns how far the copy is durable.
    mutating func flush() async throws -> CopyPosition
}

/// Identifies a record, so that a mirror can tell whether the source still has the history that it copied.
struct RecordFingerprint: Sendable, Equatable, Codable {
    var offset: Int64
    var checksum: UInt32

    init(_ record: Record) {
        var checksum = CRC32C()
        checksum.add(ByteSlice("\(record.timestamp) \(record.key?.count ?? -1) "))
        checksum.add(record.key ?? .empty)
        checksum.add(record.value ?? .empty)
        offset = record.offset.number
        self.checksum = checksum.value
    }
}

extension RecordBatch {
    func decodedRecords() throws -> [Record] {
        var reader = records(in: try decompressedPayload())
        var decoded: [Record] = []
        while let record = try reader.next() { decoded.append(record) }
        return decoded
    }
}

/// Writes batches at their original offsets into a read-only Martlet topic.
struct ImportSink: PartitionSink {
    private let target: any KafkaCluster
    private let partition: MartletClientCore.TopicPartition
    private let importer: PartitionImporter

    init(
        _ target: any KafkaCluster,
        _ partition: MartletClientCore.TopicPartition,
        source: String,
        logStart: Int64
    ) async throws {
        self.target = target
        self.partition = partition
        importer = try await PartitionImporter(
            target,
            partition,
            source: source,
            logStart: logStart,
            codecs: .system
        )
    }

    func lastRecord() async throws -> RecordFingerprint? {
        try await ImportedLog(target: target, partition: partition).lastRecord(
            before: importer.endOffset
        )
    }

    func write(_ batches: [RecordBatch], upTo end: Int64) async throws {
        try await importer.write(batches, upTo: end)
    }

    func flush() async throws -> CopyPosition {
        try await importer.flush()
        return CopyPosition(copied: await importer.endOffset)
    }
}

/// Reads a partition that has its source's offsets.
struct ImportedLog {
    let target: any KafkaCluster
    let partition: MartletClientCore.TopicPartition

    func lastRecord(before copied: Int64) async throws -> RecordFingerprint? {
        var end = copied
        for _ in 0..<MirrorLimits.trailingGapsSearchedMax where end > 0 {
            let last: CommittedBatches
            do {
                last = try await target.partitions.committedBatches(
                    of: partition,
                    from: end - 1,
                    bytesMax: 1,
                    codecs: .system
                )
            } catch {
                guard error.kafkaCode == .offsetOutOfRange else { throw error }
                return nil
            }
            guard let base = last.firstBatchOffset, base < end else { return nil }
            if let record = try last.batches.first?.decodedRecords().last {
                return RecordFingerprint(record)
            }
            // A compacted batch may have records before its last offset only.
            end =
                base == end - 1
                ? base : try await lastEnd(from: base, before: end, last.logStartOffset)
        }
        return nil
    }

    /// The offset after the last record of the batch at `base`, or `base` if it has none.
    private func lastEnd(
        from base: Int64,
        before end: Int64,
        _ logStart: Int64
    ) async throws -> Int64 {
        let start = max(base, logStart)
        let whole = try await target.partitions.committedBatches(
            of: partition,
            from: start,
            before: end,
            bytesMax: 1,
            codecs: .system
        )
        return try whole.batches.first?.decodedRecords().last?.offset.next.number ?? base
    }
}
