internal import MartletBytes
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletRecords

/// What a fetch brought of one partition, read from the place that was asked for.
///
/// A node sends whole batches as they lie in the log: the first may begin before that place, the last
/// may be cut off, markers of transactions are among them, and so is what was aborted, with a list.
struct FetchedRecords: Equatable {
    private(set) var records: [Record] = []

    /// Where the next fetch begins.
    private(set) var nextOffset: Int64

    init(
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
            guard batch.hasSoundChecksum else {
                throw .invalidResponse(
                    "the batch at \(batch.header.baseOffset) of partition \(answer.index) is damaged"
                )
            }
            if !aborted.drops(batch) { try append(batch, from: position) }
            let last = batch.header.baseOffset + Int64(batch.header.lastOffsetDelta)
            nextOffset = max(nextOffset, last.number + 1)
            rest = rest[byteCount..<rest.count]
        }
    }

    private mutating func append(
        _ batch: RecordBatch,
        from position: Int64
    ) throws(KafkaClientError) {
        let payload: ByteSlice
        do throws(CompressionError) {
            payload = try batch.decompressedPayload()
        } catch {
            throw .invalidResponse("the batch at \(batch.header.baseOffset): \(error)")
        }
        var reader = batch.records(in: payload)
        do throws(DecodeError) {
            while let record = try reader.next() {
                if record.offset.number >= position { records.append(record) }
            }
        } catch {
            throw .invalidResponse("a record in the batch at \(batch.header.baseOffset): \(error)")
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
