public import MartletModel

extension ByteSlice {
    /// The partition that Kafka's Java client selects for this key; `count` must be positive.
    public func murmur2Partition(among count: Int) -> Int {
        Int(withSpan { Self.murmur2Hash($0) } & 0x7fff_ffff) % count
    }

    /// MurmurHash2 by Austin Appleby, 32 bits, with Kafka's seed.
    private static func murmur2Hash(_ key: Span<UInt8>) -> UInt32 {
        let multiplier: UInt32 = 0x5bd1_e995
        var hash = 0x9747_b28c ^ UInt32(truncatingIfNeeded: key.count)
        var position = 0
        while position < key.count {
            let length = min(4, key.count - position)
            var word: UInt32 = 0
            for byte in 0..<length { word |= UInt32(key[position + byte]) << UInt32(8 * byte) }
            if length == 4 {
                word &*= multiplier
                word ^= word >> 24
                hash = (hash &* multiplier) ^ (word &* multiplier)
            } else {
                hash = (hash ^ word) &* multiplier
            }
            position += length
        }
        hash ^= hash >> 13
        hash &*= multiplier
        return hash ^ (hash >> 15)
    }
}
