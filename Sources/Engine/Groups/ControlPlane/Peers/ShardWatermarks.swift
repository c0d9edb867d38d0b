public import MartletModel

/// The last durable batch of each of a node's journals, except the home shard's.
///
/// As a peer note it is a `ShardNoteKind`, the incarnation, a count, and one varint per shard from shard 1 on.
/// Zero says nothing about a journal.
public struct ShardWatermarks: Equatable, Sendable {
    let incarnation: Incarnation
    public private(set) var batches: [UInt64]

    init(incarnation: Incarnation, batches: [UInt64] = []) {
        self.incarnation = incarnation
        self.batches = batches
    }

    public init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        try reader.skip(1)
        incarnation = Incarnation(try reader.integer())
        batches = try MetadataLayouts.shardBatches.read(&reader)
    }

    func encoded(as kind: ShardNoteKind) -> ByteSlice {
        var writer = ByteWriter()
        writer.byte(kind.rawValue)
        writer.integer(incarnation.number)
        MetadataLayouts.shardBatches.write(batches, &writer)
        return writer.slice
    }

    subscript(shard: ShardID) -> UInt64 {
        precondition(shard != .home, "the home shard's watermark is a DiskWatermark")
        return shard.number <= batches.count ? batches[shard.number - 1] : 0
    }

    mutating func raise(_ shard: ShardID, to batch: UInt64) {
        guard batch > self[shard] else { return }
        while batches.count < shard.number { batches.append(0) }
        batches[shard.number - 1] = batch
    }

    mutating func raise(to batches: [UInt64]) {
        for (index, batch) in batches.enumerated() { raise(ShardID(index + 1), to: batch) }
    }
}
