internal import MartletBytes
internal import MartletController
internal import MartletModel

// The bytes of moves: how often a group's replicas have changed, where they came from, and who is to go.
// Groups that have never moved have none.
extension ControlRecordCodec {
    static func encodeMoves(of image: MetadataImage, into writer: inout ByteWriter) {
        let moved = image.movedGroups
        writer.varint(UInt64(moved.count))
        for (group, moves) in moved {
            writer.integer(group.number)
            writer.varint(moves.changes)
            encode(founders: moves.origin, into: &writer)
            encode(founders: moves.leaving, into: &writer)
        }
    }

    static func moves(
        from reader: inout ByteReader
    ) throws(DecodeError) -> [GroupID: ReplicaMoves] {
        var found: [GroupID: ReplicaMoves] = [:]
        let limit = Controller.partitionsMax + Controller.coordinatorsMax
        for _ in 0..<(try count(from: &reader, limit: limit)) {
            let group = GroupID(try reader.integer())
            var moves = ReplicaMoves()
            moves.changes = try reader.varint()
            moves.origin = try founders(from: &reader)
            moves.leaving = try founders(from: &reader)
            found[group] = moves
        }
        return found
    }

    static func encode(_ groups: [GroupID], into writer: inout ByteWriter) {
        writer.varint(UInt64(groups.count))
        for group in groups { writer.integer(group.number) }
    }

    static func groupIDs(from reader: inout ByteReader) throws(DecodeError) -> [GroupID] {
        var groups: [GroupID] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.partitionsMax)) {
            groups.append(GroupID(try reader.integer()))
        }
        return groups
    }
}
