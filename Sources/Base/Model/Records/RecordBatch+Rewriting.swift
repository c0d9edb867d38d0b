extension RecordBatch {
    /// Returns this batch with the given timestamp fields; the bytes are copied only if they change.
    public func withMaxTimestamp(
        _ timestamp: Int64,
        type: TimestampType
    ) throws(BatchError) -> RecordBatch {
        guard header.maxTimestamp != timestamp || header.attributes.timestampType != type else {
            return self
        }
        var header = header
        header.maxTimestamp = timestamp
        header.attributes.bits &= ~BatchAttributes.timestampTypeBit
        if type == .logAppendTime { header.attributes.bits |= BatchAttributes.timestampTypeBit }
        return try RecordBatch(header.batch(holding: payload))
    }

    /// Returns this batch with another encoding of its records, and a matching length and checksum.
    public func withPayload(
        _ payload: ByteSlice,
        codec: CompressionCodec
    ) throws(BatchError) -> RecordBatch {
        var header = header
        header.attributes.bits += codec.rawValue - header.attributes.codecNumber
        return try RecordBatch(header.batch(holding: payload))
    }

    /// Returns the validated, uncompressed `records` with offset deltas that count up from 0.
    public static func renumbered(_ records: ByteSlice) throws(BatchError) -> ByteSlice {
        var reader = ByteReader(records)
        var output = ByteWriter(capacity: records.count)
        var prefix = ByteWriter()
        var index: Int32 = 0
        do throws(DecodeError) {
            while !reader.isAtEnd {
                var body = ByteReader(try reader.nullableBytes() ?? .empty)
                prefix.removeAll(keepingCapacity: true)
                // The attributes and the timestamp delta precede the offset delta.
                prefix.byte(try body.byte())
                prefix.zigzag(try body.zigzag())
                _ = try body.zigzag()
                prefix.zigzag(Int64(index))
                output.zigzag(Int64(prefix.count + body.remaining))
                output.slice(prefix.slice)
                output.slice(try body.slice(body.remaining))
                index += 1
            }
        } catch {
            throw .recordsInvalid([InvalidRecord(index: index, .malformed)])
        }
        return output.slice
    }
}
