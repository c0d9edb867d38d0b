/// A record key or value in Confluent's wire format: a zero byte, a big-endian schema ID and a payload.
public struct WireRecord<Bytes: Collection<UInt8>> {
    public let schemaID: Int32

    /// The bytes to pass to `Schema.decode`.
    public let payload: Bytes.SubSequence

    /// Returns nil if the bytes do not start with the five-byte header.
    public init?(_ bytes: Bytes) {
        let header = bytes.prefix(5)
        guard header.count == 5, header.first == 0 else { return nil }
        schemaID = Int32(bitPattern: header.reduce(0) { $0 << 8 | UInt32($1) })
        payload = bytes.dropFirst(5)
    }
}
