internal import MartletClientCore
internal import MartletCompression
internal import MartletModel

/// The producer ID and epoch under which a broker deduplicates batches.
struct ProducerIdentity: Sendable, Equatable {
    var id: Int64
    var epoch: Int16
}

/// The uncompressed records of one batch, in the wire format.
///
/// Unlike `BatchBuilder`, it copies a record only once, and it keeps the records apart from the header,
/// whose sequence number is known only when the batch is sent.
struct EncodedRecords: Sendable {
    let codec: CompressionCodec
    private(set) var count = 0
    private let baseTimestamp: Int64
    private var maxTimestamp = Int64.min
    private var payload: ByteWriter

    init(codec: CompressionCodec, baseTimestamp: Int64, capacity: Int = 0) {
        self.codec = codec
        self.baseTimestamp = baseTimestamp
        payload = ByteWriter(capacity: capacity)
    }

    /// The size of the uncompressed batch.
    var byteCount: Int { RecordBatchHeader.byteCount + payload.count }

    mutating func append(_ record: ProducedRecord) {
        var size = Self.size(of: record.key) + Self.size(of: record.value)
        size += ByteWriter.varintLength(Self.zigzag(record.headers.count))
        for header in record.headers {
            size += Self.size(of: header.name) + Self.size(of: header.value)
        }
        beginRecord(at: record.timestamp, followedBy: size)
        write(record.key)
        write(record.value)
        payload.varint(Self.zigzag(record.headers.count))
        for header in record.headers {
            write(header.name)
            write(header.value)
        }
    }

    /// Writes a record's length, attributes, timestamp delta and offset delta.
    private mutating func beginRecord(at timestamp: Int64, followedBy size: Int) {
        let time = Self.zigzag(Int(timestamp &- baseTimestamp))
        let offset = Self.zigzag(count)
        let length = 1 + ByteWriter.varintLength(time) + ByteWriter.varintLength(offset) + size
        payload.varints(Self.zigzag(length), 0)
        payload.varints(time, offset)
        maxTimestamp = max(maxTimestamp, timestamp)
        count += 1
    }

    private mutating func write(_ bytes: ByteSlice?) {
        payload.varint(Self.zigzag(bytes?.count ?? -1))
        if let bytes { payload.slice(bytes) }
    }

    private static func size(of bytes: ByteSlice?) -> Int {
        guard let count = bytes?.count else { return 1 }
        return ByteWriter.varintLength(zigzag(count)) + count
    }

    private static func zigzag(_ number: Int) -> UInt64 {
        UInt64(truncatingIfNeeded: (number << 1) ^ (number >> 63))
    }

    /// The compressed batch with its header; nil if the compression library is out of memory.
    func batch(_ identity: ProducerIdentity, sequence: Int32, isTransactional: Bool) -> ByteSlices?
    {
        guard let records = codec.compressed(payload.slice) else { return nil }
        var checked = ByteWriter(capacity: RecordBatchHeader.byteCount)
        checked.integer(
            BatchAttributes(codec: codec, isTransactional: isTransactional).bits.bigEndian
        )
        checked.integer(Int32(count - 1).bigEndian)
        checked.integer(baseTimestamp.bigEndian)
        checked.integer(maxTimestamp.bigEndian)
        checked.integer(identity.id.bigEndian)
        checked.integer(identity.epoch.bigEndian)
        checked.integer(sequence.bigEndian)
        checked.integer(Int32(count).bigEndian)
        var checksum = CRC32C()
        checksum.add(checked.slice)
        checksum.add(records)

        // The base offset, the length of what follows it, the leader epoch and the magic number.
        var header = ByteWriter(capacity: RecordBatchHeader.byteCount)
        header.integer(Int64(0))
        header.integer(Int32(RecordBatchHeader.byteCount - 12 + records.count).bigEndian)
        header.integer(Int32(-1))
        header.byte(2)
        header.integer(checksum.value.bigEndian)
        header.slice(checked.slice)
        return ByteSlices([header.slice, records])
    }

    /// The first and the second half of at least two records.
    func halves() -> (EncodedRecords, EncodedRecords) {
        precondition(count > 1, "a single record cannot be split")
        var reader = ByteReader(payload.slice)
        do throws(DecodeError) {
            return (try copy(count / 2, from: &reader), try copy(count - count / 2, from: &reader))
        } catch {
            preconditionFailure("the producer cannot read its own records: \(error)")
        }
    }

    private func copy(_ count: Int, from reader: inout ByteReader) throws(DecodeError) -> Self {
        var copy: EncodedRecords?
        for _ in 0..<count {
            var record = ByteReader(try reader.slice(Int(reader.varint() >> 1)))
            try record.skip(1)
            let bits = try record.varint()
            let timestamp = baseTimestamp &+ (Int64(bits >> 1) ^ -Int64(bits & 1))
            _ = try record.varint()
            if copy == nil { copy = EncodedRecords(codec: codec, baseTimestamp: timestamp) }
            let rest = try record.slice(record.remaining)
            copy?.beginRecord(at: timestamp, followedBy: rest.count)
            copy?.payload.slice(rest)
        }
        return copy ?? EncodedRecords(codec: codec, baseTimestamp: baseTimestamp)
    }
}
