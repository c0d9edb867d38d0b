/// Goes through a batch's records without making any, for whoever only has to know that they are sound.
///
/// Accepts what `RecordReader` accepts, in a fraction of the time, except for 32-bit varints longer than
/// five bytes, which Java consumers cannot read.
struct RecordScanner {
    private let header: RecordBatchHeader

    /// How far it has come.
    private(set) var position = 0

    /// What a record says that may contradict its batch or its topic.
    struct Finding {
        let offsetDelta: Int64
        let timestamp: Int64

        /// Where the key and the value are in the payload; nil if they are null.
        let key: Range<Int>?
        let value: Range<Int>?

        var hasKey: Bool { key != nil }
    }

    init(of header: RecordBatchHeader) { self.header = header }

    /// The next record in a payload that is not compressed, or is so no longer.
    mutating func next(in bytes: Span<UInt8>) throws(RecordFault) -> Finding {
        let length = try zigzag(in: bytes, before: bytes.count)
        guard length > 0, length <= Int64(bytes.count - position) else { throw .malformed }
        let end = position + Int(length)
        // Attributes, of which a record has none yet.
        position += 1
        let timestampDelta = try zigzag(in: bytes, before: end, bitsMax: 70)
        let offsetDelta = try zigzag(in: bytes, before: end)
        let (own, overflow) = header.baseTimestamp.addingReportingOverflow(timestampDelta)
        guard !overflow, (0...Int64(Int32.max)).contains(offsetDelta) else { throw .malformed }
        let key = try skipBytes(in: bytes, before: end)
        let value = try skipBytes(in: bytes, before: end)
        try skipHeaders(in: bytes, before: end)
        guard position == end else { throw .malformed }
        return Finding(offsetDelta: offsetDelta, timestamp: own, key: key, value: value)
    }

    private mutating func skipHeaders(in bytes: Span<UInt8>, before end: Int) throws(RecordFault) {
        let count = try zigzag(in: bytes, before: end)
        guard count >= 0, count <= Int64((end - position) / 2),
            count <= RecordLimits.headersPerRecordMax
        else { throw .malformed }
        for _ in 0..<count {
            guard try skipBytes(in: bytes, before: end) != nil else { throw .malformed }
            _ = try skipBytes(in: bytes, before: end)
        }
    }

    /// Steps over a length and that many bytes, and returns their range; nil for the length −1.
    private mutating func skipBytes(
        in bytes: Span<UInt8>,
        before end: Int
    ) throws(RecordFault) -> Range<Int>? {
        let length = try zigzag(in: bytes, before: end)
        guard length >= 0 else {
            guard length == -1 else { throw .malformed }
            return nil
        }
        guard length <= Int64(end - position) else { throw .malformed }
        let start = position
        position += Int(length)
        return start..<position
    }

    private mutating func zigzag(
        in bytes: Span<UInt8>,
        before end: Int,
        bitsMax: UInt64 = 35
    ) throws(RecordFault) -> Int64 {
        var bits: UInt64 = 0
        var shift: UInt64 = 0
        while position < end, shift < bitsMax {
            let byte = bytes[position]
            position += 1
            bits |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return Int64(bitPattern: bits >> 1) ^ -Int64(bitPattern: bits & 1) }
            shift += 7
        }
        throw .malformed
    }
}
