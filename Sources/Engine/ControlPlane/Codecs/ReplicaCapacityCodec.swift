internal import MartletBytes
internal import MartletController
internal import MartletModel
internal import MartletReplication

/// Encodes the capacities that nodes register, and the command that enforces them.
enum ReplicaCapacityCodec {
    /// Zero stands for none; a capacity is written as one more than its value.
    static func encode(_ capacity: Int?, into writer: inout ByteWriter) {
        writer.varint(capacity.map { UInt64($0) + 1 } ?? 0)
    }

    static func capacity(from reader: inout ByteReader) throws(DecodeError) -> Int? {
        let number = try reader.varint()
        return number == 0 ? nil : Int(clamping: number - 1)
    }

    static func encode(
        _ capacities: [ReplicaCapacity],
        _ record: ClusterRecord,
        into writer: inout ByteWriter
    ) {
        writer.varint(UInt64(capacities.count))
        for capacity in capacities {
            writer.integer(capacity.node.number)
            writer.varint(UInt64(capacity.replicas))
        }
        writer.byte(ControlRecordCodec.kind(of: record).rawValue)
        writer.lengthPrefixed(ControlRecordCodec.encode(record))
    }

    static func record(from reader: inout ByteReader) throws(DecodeError) -> ClusterRecord {
        var capacities: [ReplicaCapacity] = []
        for _ in 0..<(try ControlRecordCodec.count(from: &reader, limit: Controller.nodesMax)) {
            let node = NodeID(try reader.integer())
            capacities.append(
                ReplicaCapacity(node: node, replicas: Int(clamping: try reader.varint()))
            )
        }
        // Rejecting the wrappers bounds the recursion.
        let number = try reader.byte()
        guard number < CommandKind.count, case let kind = CommandKind(number),
            kind != .withCapacities,
            kind != .withLiveness
        else { throw .malformed("an invalid nested command") }
        let record = try ControlRecordCodec.decode(kind, try reader.lengthPrefixed())
        return .withCapacities(capacities, record)
    }
}
