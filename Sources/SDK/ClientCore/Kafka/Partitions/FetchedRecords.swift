public import MartletKafkaWire
public import MartletModel

/// The record batches that a fetch returned for one partition and that a consumer may see.
///
/// A broker sends batches as they are stored: the first may begin before the requested offset, the
/// last may be truncated, and transaction markers and aborted batches are among them.
public struct FetchedBatches: Sendable {
    /// The complete data batches, with verified checksums and still compressed.
    public private(set) var batches: [RecordBatch] = []

    /// The offset at which the next fetch begins.
    public private(set) var nextOffset: Int64

    /// Splits the response to a fetch that began at `position`.
    public init(
        _ answer: FetchResponse.Partition,
        from position: Int64
    ) throws(KafkaClientError) {
        nextOffset = position
        var aborted = AbortedProducers(answer.abortedTransactions ?? [])
        var rest = answer.records?.joined ?? .empty
        while let byteCount = RecordBatch.byteCount(atStartOf: rest), byteCount <= rest.count {
            let batch: RecordBatch
            do throws(BatchError) {
                batch = try RecordBatch(rest[0..<byteCount])
            } catch {
                throw .invalidResponse("a batch in partition \(answer.index): \(error)")
            }
            // The checksum does not cover the base offset.
            guard batch.hasSoundChecksum,
                (0...RecordLimits.offsetMax).contains(batch.header.baseOffset.number)
            else {
                throw .invalidResponse(
                    "the batch at \(batch.header.baseOffset) of partition \(answer.index) is damaged"
                )
            }
            if !aborted.drops(batch) { batches.append(batch) }
            nextOffset = max(nextOffset, batch.nextOffset)
            rest = rest[byteCount..<rest.count]
        }
    }
}

extension RecordBatch {
    /// The offset after the batch's last one.
    public var nextOffset: Int64 { header.baseOffset.number + Int64(header.lastOffsetDelta) + 1 }

    /// Appends the records that have one of these offsets, and returns the decompressed size.
    @discardableResult
    public func decodeRecords(
        at offsets: Range<Int64>,
        into records: inout [Record],
        codecs: any BatchCodecs
    ) throws(KafkaClientError) -> Int {
        let payload: ByteSlice
        do {
            payload = try codecs.decompressedPayload(of: self)
        } catch {
            throw .invalidResponse("the batch at \(header.baseOffset): \(error)")
        }
        var reader = self.records(in: payload)
        do throws(DecodeError) {
            while let record = try reader.next() {
                if offsets.contains(record.offset.number) { records.append(record) }
            }
        } catch {
            throw .invalidResponse("a record in the batch at \(header.baseOffset): \(error)")
        }
        return payload.count
    }
}

/// The records that a fetch returned for one partition, from the requested offset on.
struct FetchedRecords: Equatable {
    private(set) var records: [Record] = []

    /// The offset at which the next fetch begins.
    private(set) var nextOffset: Int64

    /// The memory of `records`, and of the decompressed batches that they came from.
    private(set) var byteCount = 0

    /// It begins no further batch once it has `bytesMax` bytes, and ends within one that has too many records.
    init(
        _ answer: FetchResponse.Partition,
        from position: Int64,
        codecs: any BatchCodecs,
        bytesMax: Int = .max
    ) throws(KafkaClientError) {
        let fetched = try FetchedBatches(answer, from: position)
        nextOffset = fetched.nextOffset
        for batch in fetched.batches {
            let start = max(position, batch.header.baseOffset.number)
            guard byteCount < bytesMax else {
                nextOffset = start
                return
            }
            let (stride, countBefore) = (MemoryLayout<Record>.stride, records.count)
            let end = start + Int64((bytesMax - byteCount) / stride + 1)
            byteCount += try batch.decodeRecords(at: start..<end, into: &records, codecs: codecs)
            byteCount += (records.count - countBefore) * stride
            guard end >= batch.nextOffset else {
                nextOffset = end
                return
            }
        }
    }
}

/// Whose batches are to be dropped, as one goes through the log: those of a producer from the first
/// offset of his aborted transaction up to its marker.
struct AbortedProducers {
    private var open: Set<ProducerID> = []
    private var coming: [FetchResponse.AbortedTransaction]

    init(_ transactions: [FetchResponse.AbortedTransaction]) {
        coming = transactions.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Whether no reader is to see the batch; markers are for nobody.
    mutating func drops(_ batch: RecordBatch) -> Bool {
        let header = batch.header
        while let next = coming.last, next.firstOffset <= header.baseOffset.number {
            open.insert(ProducerID(next.producerID))
            coming.removeLast()
        }
        guard header.attributes.isControl else {
            return header.attributes.isTransactional && open.contains(header.producerID)
        }
        open.remove(header.producerID)
        return true
    }
}
