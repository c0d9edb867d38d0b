/// An ``ImportCommand`` as it travels in a Produce request.
///
/// It is the payload of a control batch with a reserved attribute bit. The batch's checksum thus covers
/// the imported offsets, and a broker without imports rejects it as it does any client's control batch.
public struct ImportEnvelope: Sendable, Equatable {
    /// The importer's name for the source, which must equal the topic's `import.source`.
    public let source: ByteSlice

    /// The encoded command.
    public let command: ByteSlice

    private static let attributes = BatchAttributes(bits: 1 << 14 | 1 << 5)

    /// Whether the records of a Produce request are an envelope; this reads two bytes.
    public static func isEnvelope(_ bytes: ByteSlice) -> Bool {
        let position = RecordBatchHeader.attributesPosition
        return bytes.count >= RecordBatchHeader.byteCount
            && Int16(bytes[position]) << 8 | Int16(bytes[position + 1]) == attributes.bits
    }

    /// Returns the batch that carries `command`.
    public static func batch(_ command: ImportCommand, source: ByteSlice) -> ByteSlice {
        var payload = ByteWriter()
        payload.integer(UInt32(source.count))
        payload.slice(source)
        command.encode(into: &payload)
        var header = RecordBatchHeader(attributes: attributes)
        header.lastOffsetDelta = 0
        header.recordCount = 1
        return header.batch(holding: payload.slice)
    }

    /// Opens an envelope without checking its checksum or its command.
    public init(_ batch: RecordBatch) throws(DecodeError) {
        var reader = ByteReader(batch.payload)
        source = try reader.slice(Int(try reader.integer(UInt32.self)))
        command = try reader.slice(reader.remaining)
    }
}
