extension BatchAttributes {
    /// These attributes without those of transactions, markers and compaction.
    var codecAndTimestampType: BatchAttributes {
        BatchAttributes(bits: bits & (Self.timestampTypeBit | 7))
    }
}

extension RecordBatchHeader {
    /// Whether the batch stands for offsets that an import skipped.
    public var isGap: Bool { attributes.isControl && producerID == .none }
}

extension RecordBatch {
    /// The offset after the batch, by the base offset in its header.
    public var endOffset: Offset { header.baseOffset + (Int64(header.lastOffsetDelta) + 1) }

    /// A commit marker without a producer, whose one record is at the batch's last offset.
    ///
    /// Every consumer skips markers. A batch without records would not do: librdkafka takes a response
    /// that has nothing else for a truncated one.
    public init?(gapWithLastOffsetDelta delta: Int32, timestamp: Int64) {
        var record = ByteWriter()
        record.byte(0)
        record.zigzag(0)
        record.zigzag(Int64(delta))
        record.nullableBytes(ByteSlice([0, 0, 0, 1]))
        record.nullableBytes(ByteSlice([0, 0, 0, 0, 0, 0]))
        record.zigzag(0)
        var payload = ByteWriter()
        payload.nullableBytes(record.slice)
        var header = RecordBatchHeader(
            attributes: BatchAttributes(isTransactional: true, isControl: true)
        )
        header.lastOffsetDelta = delta
        header.recordCount = 1
        header.baseTimestamp = timestamp
        header.maxTimestamp = timestamp
        try? self.init(header.batch(holding: payload.slice))
    }

    /// Returns this batch without its producer, transaction and delete horizon, as an import needs it.
    public func withoutProducer() throws(BatchError) -> RecordBatch {
        var stripped = header
        stripped.attributes = header.attributes.codecAndTimestampType
        stripped.producerID = .none
        stripped.producerEpoch = .none
        stripped.baseSequence = -1
        return stripped == header ? self : try RecordBatch(stripped.batch(holding: payload))
    }

    /// Returns the records from `start` on as an uncompressed batch that begins there; nil if none is left.
    ///
    /// `records` is the decompressed payload, and `start` is within the batch.
    public func suffix(from start: Offset, of records: ByteSlice) throws(BatchError) -> RecordBatch?
    {
        let shift = start.number - header.baseOffset.number
        var header = header
        header.baseOffset = start
        header.lastOffsetDelta -= Int32(shift)
        header.recordCount = 0
        header.attributes.bits -= header.attributes.codecNumber
        var reader = ByteReader(records)
        var output = ByteWriter(capacity: records.count)
        var record = ByteWriter()
        do throws(DecodeError) {
            while !reader.isAtEnd {
                var body = ByteReader(try reader.nullableBytes() ?? .empty)
                record.removeAll(keepingCapacity: true)
                // The attributes and the timestamp delta precede the offset delta.
                record.byte(try body.byte())
                record.zigzag(try body.zigzag())
                let delta = try body.zigzag()
                guard delta >= shift else { continue }
                record.zigzag(delta - shift)
                record.slice(try body.slice(body.remaining))
                output.nullableBytes(record.slice)
                header.recordCount += 1
            }
        } catch {
            throw .recordsInvalid([InvalidRecord(index: header.recordCount, .malformed)])
        }
        return header.recordCount == 0 ? nil : try RecordBatch(header.batch(holding: output.slice))
    }

    /// Validates an imported batch's decompressed records, and returns their largest timestamp.
    ///
    /// Unlike a producer's, its offsets may have gaps. The topic's rules for keys and timestamps do not
    /// apply, because the source may have accepted the records under other rules.
    public func validateImported(_ records: ByteSlice) throws(BatchError) -> Int64 {
        var scanner = RecordScanner(of: header)
        var (index, lastDelta, maxTimestamp) = (Int32(0), Int64(-1), Int64(-1))
        do throws(RecordFault) {
            try records.withSpan { (bytes) throws(RecordFault) in
                while index < header.recordCount {
                    let record = try scanner.next(in: bytes)
                    guard record.offsetDelta > lastDelta,
                        record.offsetDelta <= Int64(header.lastOffsetDelta)
                    else { throw .malformed }
                    lastDelta = record.offsetDelta
                    maxTimestamp = max(maxTimestamp, record.timestamp)
                    index += 1
                }
            }
        } catch {
            throw .recordsInvalid([InvalidRecord(index: index, error)])
        }
        guard scanner.position == records.count else { throw .invalid(.recordCount) }
        return maxTimestamp
    }
}
