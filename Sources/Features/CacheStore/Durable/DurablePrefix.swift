public import MartletController
internal import MartletFormats
public import MartletModel

/// The keys that begin with some bytes, in all databases, and their partitions (docs/design/durable.md).
public struct DurablePrefix: Sendable, Equatable {
    public let bytes: ByteSlice
    public let id: UInt64

    /// From 1 to `DurablePartition.countMax`; each partition has a range of slots.
    public let partitionCount: Int

    public init(_ bytes: ByteSlice, id: UInt64, partitionCount: Int) {
        precondition((1...DurablePartition.countMax).contains(partitionCount), "invalid count")
        self.bytes = bytes
        self.id = id
        self.partitionCount = partitionCount
    }

    public var partitions: [DurablePartition] { (0..<partitionCount).map(partition) }

    public func partition(_ index: Int) -> DurablePartition {
        DurablePartition(prefixID: id, index: index)
    }

    public func index(ofSlot slot: Int) -> Int { slot * partitionCount / HashSlot.count }

    /// It is `HashSlot.count` for the index after the last.
    func firstSlot(of index: Int) -> Int {
        (index * HashSlot.count + partitionCount - 1) / partitionCount
    }
}

/// Redis Cluster's hash slots.
public enum HashSlot {
    public static let count = 16_384

    public static func of(_ key: ByteSlice) -> Int {
        Int(CRC16.of(CacheKey.tag(in: key).map { key[$0] } ?? key)) % count
    }
}

extension CommandError {
    public static let crossSlot = CommandError(
        "CROSSSLOT not executed: the durable keys of a script, or of a command such as RENAME, "
            + "need the same hash tag, such as {user1}"
    )
}
