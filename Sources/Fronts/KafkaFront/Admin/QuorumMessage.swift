internal import MartletBytes
internal import MartletKafkaWire

/// A peer message that forwards DescribeQuorum to the control leader, which alone knows each node's progress.
///
///     kind: UInt8 · request ID: UInt64 · in a response, a DescribeQuorum response
enum QuorumMessage {
    case request(id: UInt64)
    case response(id: UInt64, DescribeQuorumResponse.Partition)

    // These kinds share their first byte with `TransactionMessage`.
    private static let requestKind: UInt8 = 0x40
    private static let responseKind: UInt8 = 0x41
    private static let headerBytes = 9
    private static let version: Int16 = 2

    var bytes: ByteSlice {
        var writer = ByteWriter()
        switch self {
        case .request(let id):
            writer.byte(Self.requestKind)
            writer.integer(id)
        case .response(let id, let quorum):
            writer.byte(Self.responseKind)
            writer.integer(id)
            var body = KafkaWriter()
            DescribeQuorumResponse(topics: [DescribeQuorumResponse.Topic(partitions: [quorum])])
                .encode(into: &body, version: Self.version)
            writer.slice(body.joined())
        }
        return writer.slice
    }

    /// Returns nil if the bytes are another kind of peer message.
    static func decode(_ bytes: ByteSlice) throws(DecodeError) -> QuorumMessage? {
        var reader = ByteReader(bytes)
        let kind = try reader.byte()
        guard kind == requestKind || kind == responseKind else { return nil }
        let id: UInt64 = try reader.integer()
        guard kind == responseKind else { return .request(id: id) }
        var body = KafkaReader(bytes[headerBytes..<bytes.count])
        let response = try DescribeQuorumResponse(decoding: &body, version: version)
        guard let quorum = response.topics.first?.partitions.first else {
            throw .malformed("a quorum description without a partition")
        }
        return .response(id: id, quorum)
    }
}
