internal import MartletBytes
internal import MartletController
internal import MartletModel

/// Encodes a node's Kafka listeners at the end of its registration and of control snapshots.
///
/// The part begins with a byte that is no longer used.
enum KafkaEndpointCodec {
    /// More listeners than a node has ports.
    private static let countMax = Int(UInt16.max)

    static func encode(endpointsOf node: NodeRecord, into writer: inout ByteWriter) {
        writer.byte(0)
        writer.varint(UInt64(node.kafkaEndpoints.count))
        for endpoint in node.kafkaEndpoints {
            writer.lengthPrefixed(ByteSlice(endpoint.name))
            writer.lengthPrefixed(ByteSlice(endpoint.address))
        }
    }

    static func decode(
        endpointsOf node: inout NodeRecord,
        from reader: inout ByteReader
    ) throws(DecodeError) {
        try reader.skip(1)
        for _ in 0..<(try ControlRecordCodec.count(from: &reader, limit: countMax)) {
            let name = try reader.lengthPrefixed().text
            let address = try reader.lengthPrefixed().text
            node.kafkaEndpoints.append(KafkaEndpoint(name: name, address: address))
        }
    }
}
