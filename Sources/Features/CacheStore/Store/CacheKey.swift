internal import MartletController
public import MartletModel

/// A key with its hashes, which are computed before the store is locked.
public struct CacheKey: Sendable, Hashable {
    public static let bytesMax = Int(UInt16.max)
    public static let databaseCount = 16

    public private(set) var bytes: ByteSlice
    public let partition: Int

    /// Below `databaseCount`; it has no influence on the partition.
    public let database: UInt8

    /// Seeded for each process, so that clients cannot choose keys that collide.
    let hash: UInt32

    public init(_ bytes: ByteSlice, database: UInt8 = 0) {
        self.init(bytes, partition: Self.partition(of: bytes), database: database)
    }

    /// For a store that is not partitioned.
    public init(_ bytes: ByteSlice, partition: Int, database: UInt8 = 0) {
        self.bytes = bytes
        self.partition = partition
        self.database = database
        var hasher = Hasher()
        bytes.hash(into: &hasher)
        hash = UInt32(truncatingIfNeeded: hasher.finalize()) ^ UInt32(database)
    }

    /// For a field or member.
    init(element: ByteSlice) { self.init(element, partition: 0) }

    /// For finding a field or member in another table, without hashing it again.
    init(matching element: Entry) {
        (bytes, partition, database, hash) = (element.key, 0, 0, element.hash)
    }

    /// The same key without the rest of the buffer that it was parsed from.
    var compacted: CacheKey {
        var key = self
        key.bytes = bytes.compacted
        return key
    }

    /// An order that does not depend on the process's hash seed.
    public func precedes(_ other: CacheKey) -> Bool {
        (database, bytes) < (other.database, other.bytes)
    }

    public static func == (left: CacheKey, right: CacheKey) -> Bool {
        left.hash == right.hash && left.partition == right.partition
            && left.database == right.database && left.bytes == right.bytes
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(hash) }

    /// One database, or all for nil.
    static func databases(_ only: UInt8? = nil) -> Range<UInt8> {
        only.map { $0..<$0 + 1 } ?? 0..<UInt8(databaseCount)
    }

    /// The partition of a key, which is part of the peer protocol.
    ///
    /// As in Redis Cluster, only the text between the first `{` and the next `}` counts, if there is any.
    public static func partition(of key: ByteSlice) -> Int {
        let checksum = CRC32C.of(tag(in: key).map { key[$0] } ?? key)
        // A CRC is linear, so the low bits of similar keys would fall into few partitions.
        return Int((checksum &* 0x9e37_79b1) >> 16) % CacheOwnership.partitionCount
    }

    static func tag(in key: ByteSlice) -> Range<Int>? {
        key.withSpan { bytes in
            var start: Int?
            for position in bytes.indices {
                if let start, bytes[position] == UInt8(ascii: "}") {
                    return start < position ? start..<position : nil
                }
                if start == nil, bytes[position] == UInt8(ascii: "{") { start = position + 1 }
            }
            return nil
        }
    }
}
