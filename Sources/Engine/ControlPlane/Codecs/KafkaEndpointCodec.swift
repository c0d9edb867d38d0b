internal import MartletBytes
internal import MartletController
internal import MartletModel

/// Encodes a node's Kafka listeners at the end of its registration and of control snapshots.
///
/// Nodes below feature level 6 stop reading before this part, and omit it from what they write.
enum KafkaEndpointCodec {
    /// More listeners than a node has ports.
    private static let countMax = Int(UInt16.max)

    static func encode(endpointsOf node: NodeRecord, into writer: inout ByteWriter) {
        writer.byte(node.hasLostKafkaEndpoints ? 1 : 0)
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
        node.hasLostKafkaEndpoints = try reader.byte() != 0
        for _ in 0..<(try ControlRecordCodec.count(from: &reader, limit: countMax)) {
            let name = try reader.lengthPrefixed().text
            let address = try reader.lengthPrefixed().text
            node.kafkaEndpoints.append(KafkaEndpoint(name: name, address: address))
        }
    }

    /// Marks a record that was written without this part, if its node is new enough to have sent it.
    static func noteOmitted(from node: inout NodeRecord) {
        node.hasLostKafkaEndpoints = node.level >= .lifecycle
    }
}
