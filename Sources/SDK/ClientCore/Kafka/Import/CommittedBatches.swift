public import MartletKafkaWire
public import MartletModel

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
        before end: Int64 = .max,
        codecs: any BatchCodecs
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
                let kept = try batch.importable(from: nextOffset, codecs: codecs)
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
    func importable(
        from start: Int64,
        codecs: any BatchCodecs
    ) throws(KafkaClientError) -> RecordBatch? {
        do {
            guard header.baseOffset.number < start else { return try withoutProducer() }
            let codec = header.attributes.codec ?? CompressionCodec.none
            return try codecs.withDecompressedPayload(of: self) { records in
                guard let rest = try suffix(from: Offset(start), of: records) else { return nil }
                guard let payload = codecs.compressed(rest.payload, with: codec) else {
                    throw BatchError.compressionFailed(codec)
                }
                return try rest.withPayload(payload, codec: codec).withoutProducer()
            }
        } catch {
            throw .invalidResponse("the batch at offset \(header.baseOffset): \(error)")
        }
    }
}
