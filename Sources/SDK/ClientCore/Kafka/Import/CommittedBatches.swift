public import MartletKafkaWire
public import MartletRecords
internal import MartletBytes
internal import MartletCompression
internal import MartletModel

/// The committed data batches that one fetch returned for a partition, ready for a ``PartitionImporter``.
public struct CommittedBatches: Sendable {
    /// Batches with their offsets, timestamps and compression, but without producer IDs.
    ///
    /// Markers, aborted transactions and records before the requested offset are left out.
    public private(set) var batches: [RecordBatch] = []

    /// Where the next fetch begins; it equals the requested offset if nothing was returned.
    public private(set) var nextOffset: Int64

    /// The base offset of the first batch in the response, of any kind; nil if it had none.
    public private(set) var firstBatchOffset: Int64?

    public let logStartOffset: Int64
    public let lastStableOffset: Int64
    public let highWatermark: Int64

    /// Reads a `read_committed` response; batches that begin at or after `end` are left out.
    public init(
        _ answer: FetchResponse.Partition,
        from position: Int64,
        before end: Int64 = .max
    ) throws(KafkaClientError) {
        nextOffset = position
        logStartOffset = answer.logStartOffset
        lastStableOffset = answer.lastStableOffset
        highWatermark = answer.highWatermark
        var aborted = AbortedProducers(answer.abortedTransactions ?? [])
        var rest = answer.records?.joined ?? .empty
        while let batch = try Self.firstBatch(in: rest) {
            let base = batch.header.baseOffset.number
            firstBatchOffset = firstBatchOffset ?? base
            guard base < end else {
                nextOffset = max(nextOffset, end)
                break
            }
            if !aborted.drops(batch), batch.header.recordCount > 0,
                batch.endOffset.number > nextOffset,
                let kept = try batch.importable(from: nextOffset)
            {
                batches.append(kept)
            }
            nextOffset = max(nextOffset, batch.endOffset.number)
            rest = rest[batch.bytes.count..<rest.count]
        }
    }

    /// Nil at the end, where a broker may have cut off a batch.
    private static func firstBatch(in bytes: ByteSlice) throws(KafkaClientError) -> RecordBatch? {
        // Older formats have their magic byte at the same position, and may be shorter than a header.
        if bytes.count > 16, bytes[16] != UInt8(RecordBatch.magic) {
            throw .invalidResponse("message format v\(bytes[16]) is not supported, only v2")
        }
        guard let count = RecordBatch.byteCount(atStartOf: bytes), count <= bytes.count else {
            return nil
        }
        let batch: RecordBatch
        do throws(BatchError) {
            batch = try RecordBatch(bytes[0..<count])
        } catch {
            throw .invalidResponse("invalid record batch: \(error)")
        }
        guard batch.hasSoundChecksum,
            (0..<RecordLimits.offsetMax).contains(batch.header.baseOffset.number)
        else {
            throw .invalidResponse("the batch at offset \(batch.header.baseOffset) is damaged")
        }
        return batch
    }
}

extension RecordBatch {
    /// This batch without its producer and without records before `start`; nil if none is left.
    func importable(from start: Int64) throws(KafkaClientError) -> RecordBatch? {
        do {
            guard header.baseOffset.number < start else { return try withoutProducer() }
            let codec = header.attributes.codec ?? CompressionCodec.none
            guard let rest = try suffix(from: Offset(start), of: try decompressedPayload()) else {
                return nil
            }
            guard let payload = codec.compressed(rest.payload) else {
                throw BatchError.compressionFailed(codec)
            }
            return try rest.withPayload(payload, codec: codec).withoutProducer()
        } catch {
            throw .invalidResponse("the batch at offset \(header.baseOffset): \(error)")
        }
    }
}

extension KafkaClient {
    /// Fetches committed batches once from the partition's leader, without waiting for new ones.
    ///
    /// - Throws: `refused(.offsetOutOfRange, _)` if `position` is outside the log.
    public func committedBatches(
        of partition: TopicPartition,
        from position: Int64,
        before end: Int64 = .max,
        bytesMax: Int32 = 8 << 20
    ) async throws(KafkaClientError) -> CommittedBatches {
        let answer = try await atLeader(of: partition) { (leader) async throws(KafkaClientError) in
            let answer = try await fetchOnce(
                partition,
                from: position,
                at: leader,
                committedOnly: true,
                bytesMax: bytesMax
            )
            try answer.errorCode.check(about: partition.subject)
            return answer
        }
        return try CommittedBatches(answer, from: position, before: end)
    }

    /// The offset after the batches that one fetch at `offset` returns.
    ///
    /// - Returns: Nil for a storage error, and `Int64.max` at the end of the log.
    public func endOfBatches(
        in partition: TopicPartition,
        at offset: Int64
    ) async throws(KafkaClientError) -> Int64? {
        try await atLeader(of: partition) { (leader) async throws(KafkaClientError) -> Int64? in
            let answer = try await fetchOnce(
                partition,
                from: offset,
                at: leader,
                committedOnly: false,
                bytesMax: 1 << 20
            )
            guard answer.errorCode != .kafkaStorageError else {
                // A former leader may go on answering, as a follower.
                forgetLeader(of: partition)
                return nil
            }
            try answer.errorCode.check(about: partition.subject)
            guard offset < answer.highWatermark else { return .max }
            let end = try FetchedBatches(answer, from: offset).nextOffset
            guard end > offset else { throw .timedOut }
            return end
        }
    }

    /// Sends one fetch for one partition; the caller checks the partition's error code.
    func fetchOnce(
        _ partition: TopicPartition,
        from position: Int64,
        at broker: Int32,
        committedOnly: Bool,
        bytesMax: Int32,
        waitMilliseconds: Int32 = 0
    ) async throws(KafkaClientError) -> FetchResponse.Partition {
        let wanted = FetchRequest.Partition(
            index: partition.index,
            fetchOffset: position,
            partitionMaxBytes: bytesMax
        )
        let request = FetchRequest(
            maxWaitMs: waitMilliseconds,
            minBytes: 1,
            maxBytes: bytesMax,
            isolationLevel: committedOnly ? 1 : 0,
            topics: [FetchRequest.Topic(name: ByteSlice(partition.topic), partitions: [wanted])]
        )
        let response: FetchResponse = try await call(request, at: broker)
        try response.errorCode.check(about: partition.subject)
        guard let answer = response.topics.first?.partitions.first else {
            throw .invalidResponse("Fetch lacks the requested partition")
        }
        return answer
    }

    /// The partition's leader, from the cache unless a request to it has failed since.
    func leader(of partition: TopicPartition) async throws(KafkaClientError) -> Int32 {
        if let known = knownLeaders[partition] { return known }
        let described = try await topic(partition.topic).partitions
        if knownLeaders.count > Self.knownLeadersMax { knownLeaders = [:] }
        for one in described where one.leaderID >= 0 {
            knownLeaders[TopicPartition(partition.topic, one.index)] = one.leaderID
        }
        if let found = knownLeaders[partition] { return found }
        let exists = described.contains { $0.index == partition.index }
        throw .refused(
            exists ? .leaderNotAvailable : .unknownTopicOrPartition,
            "\(partition.subject) \(exists ? "has no leader" : "does not exist")"
        )
    }

    func forgetLeader(of partition: TopicPartition) { knownLeaders[partition] = nil }

    /// Runs `body` with the partition's leader, and again after errors that pass.
    func atLeader<Value: Sendable>(
        of partition: TopicPartition,
        _ body: (Int32) async throws(KafkaClientError) -> Value
    ) async throws(KafkaClientError) -> Value {
        try await persist { () async throws(KafkaClientError) in
            do throws(KafkaClientError) {
                return try await body(try await leader(of: partition))
            } catch {
                forgetLeader(of: partition)
                throw error
            }
        }
    }

    private static let knownLeadersMax = 200_000
}

extension TopicPartition {
    var subject: String { "partition \(index) of '\(topic)'" }
}
