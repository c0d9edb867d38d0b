public import MartletBytes
internal import MartletController

/// A key with its hashes, which are computed before the store is locked.
public struct CacheKey: Sendable {
    public static let bytesMax = Int(UInt16.max)

    public let bytes: ByteSlice
    public let partition: Int

    /// Seeded for each process, so that clients cannot choose keys that collide.
    let hash: UInt32

    public init(_ bytes: ByteSlice) { self.init(bytes, partition: Self.partition(of: bytes)) }

    /// For a store that is not partitioned, and for the fields of a hash.
    public init(_ bytes: ByteSlice, partition: Int) {
        self.bytes = bytes
        self.partition = partition
        var hasher = Hasher()
        bytes.hash(into: &hasher)
        hash = UInt32(truncatingIfNeeded: hasher.finalize())
    }

    /// The partition of a key, which is part of the peer protocol.
    ///
    /// As in Redis Cluster, only the text between the first `{` and the next `}` counts, if there is any.
    public static func partition(of key: ByteSlice) -> Int {
        let checksum = CRC32C.of(tag(in: key).map { key[$0] } ?? key)
        // A CRC is linear, so the low bits of similar keys would fall into few partitions.
        return Int((checksum &* 0x9e37_79b1) >> 16) % CacheOwnership.partitionCount
    }

    private static func tag(in key: ByteSlice) -> Range<Int>? {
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
