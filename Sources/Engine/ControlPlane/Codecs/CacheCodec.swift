internal import MartletBytes
internal import MartletController
internal import MartletModel

/// Encodes the changes of the cache's members, and its owners at the end of control snapshots.
enum CacheCodec {
    private typealias Codec = ControlRecordCodec

    private enum Tag: UInt8 {
        case joined = 1
        case left, settled
    }

    static func encode(_ change: CacheChange, into writer: inout ByteWriter) {
        let (tag, number): (Tag, UInt64) =
            switch change {
            case .joined(let node): (.joined, node.number)
            case .left(let node): (.left, node.number)
            case .settled(let epoch): (.settled, epoch)
            }
        writer.byte(tag.rawValue)
        writer.integer(number)
    }

    static func change(from reader: inout ByteReader) throws(DecodeError) -> CacheChange {
        guard let tag = Tag(rawValue: try reader.byte()) else {
            throw .malformed("unknown change of the cache")
        }
        let number: UInt64 = try reader.integer()
        switch tag {
        case .joined: return .joined(NodeID(number))
        case .left: return .left(NodeID(number))
        case .settled: return .settled(epoch: number)
        }
    }

    /// Writes nothing until the cache has been used or a later section follows.
    static func encode(_ cache: CacheOwnership, isLast: Bool, into writer: inout ByteWriter) {
        if cache.epoch > 0 || !isLast { writer.varint(cache.epoch) }
        guard cache.epoch > 0 else { return }
        Codec.encode(founders: cache.members, into: &writer)
        writer.varint(UInt64(cache.departed.count))
        for tenure in cache.departed + cache.owners {
            writer.integer(tenure.node.number)
            writer.varint(tenure.since)
        }
    }

    static func ownership(from reader: inout ByteReader) throws(DecodeError) -> CacheOwnership {
        guard !reader.isAtEnd else { return CacheOwnership() }
        let epoch = try reader.varint()
        if epoch == 0, !reader.isAtEnd { return CacheOwnership() }
        guard epoch > 0 else { throw .malformed("the cache's epoch is zero") }
        // Removed nodes stay members of the cache until their leases end.
        var members: [NodeID] = []
        for _ in 0..<(try Codec.count(from: &reader, limit: 2 * Controller.nodesMax)) {
            members.append(NodeID(try reader.integer()))
        }
        let departedCount = try Codec.count(from: &reader, limit: 2 * Controller.nodesMax)
        var tenures: [CacheOwnership.Tenure] = []
        for _ in 0..<departedCount + (members.isEmpty ? 0 : CacheOwnership.partitionCount) {
            let node = NodeID(try reader.integer())
            tenures.append(CacheOwnership.Tenure(node: node, since: try reader.varint()))
        }
        return CacheOwnership(
            epoch: epoch,
            members: members,
            owners: Array(tenures[departedCount...]),
            departed: Array(tenures[..<departedCount])
        )
    }
}
