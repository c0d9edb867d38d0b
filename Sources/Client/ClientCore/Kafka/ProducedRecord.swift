public import MartletBytes

/// A record that is to be written.
public struct ProducedRecord: Sendable {
    /// Records of one key come into one partition, in their order.
    public var key: ByteSlice?

    /// Nil deletes the key from a compacted topic.
    public var value: ByteSlice?

    public var headers: [(name: ByteSlice, value: ByteSlice?)]

    /// Milliseconds since 1970.
    public var timestamp: Int64

    /// Nil: by the key, or by turns.
    public var partition: Int32?

    public init(
        key: ByteSlice? = nil,
        value: ByteSlice?,
        headers: [(name: ByteSlice, value: ByteSlice?)] = [],
        timestamp: Int64,
        partition: Int32? = nil
    ) {
        self.key = key
        self.value = value
        self.headers = headers
        self.timestamp = timestamp
        self.partition = partition
    }

    /// About what it takes in a batch.
    public var byteCount: Int {
        let headers = headers.reduce(0) { $0 + $1.name.count + ($1.value?.count ?? 0) + 10 }
        return (key?.count ?? 0) + (value?.count ?? 0) + headers + 20
    }
}

/// Which partition a key belongs to: as Kafka's own client for Java has it, so that records of one key
/// meet whoever wrote them.
enum KeyPartition {
    static func of(_ key: ByteSlice, among count: Int) -> Int {
        Int(murmur2(key) & 0x7fff_ffff) % count
    }

    /// MurmurHash2 by Austin Appleby, 32 bits, with Kafka's seed.
    static func murmur2(_ key: ByteSlice) -> UInt32 {
        let multiplier: UInt32 = 0x5bd1_e995
        var hash = 0x9747_b28c ^ UInt32(truncatingIfNeeded: key.count)
        var rest = key.array[...]
        while rest.count >= 4 {
            var word = rest.prefix(4).reversed().reduce(0) { $0 << 8 | UInt32($1) }
            word = word &* multiplier
            word ^= word >> 24
            hash = hash &* multiplier ^ (word &* multiplier)
            rest = rest.dropFirst(4)
        }
        if !rest.isEmpty {
            hash ^= rest.reversed().reduce(0) { $0 << 8 | UInt32($1) }
            hash = hash &* multiplier
        }
        hash ^= hash >> 13
        hash = hash &* multiplier
        return hash ^ (hash >> 15)
    }
}
