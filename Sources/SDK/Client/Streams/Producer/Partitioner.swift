internal import MartletBytes

/// How a record's key selects its partition.
///
/// All producers of a topic must agree on this, or records with equal keys lose their order. Records
/// without a key fill a batch for one partition after the other.
public enum Partitioner: Sendable {
    /// The default of Kafka's Java client, and librdkafka's `murmur2_random`.
    case murmur2

    /// The default of librdkafka, `consistent_random`, which treats an empty key as none.
    case crc32

    private static let crcTable: [UInt32] = (0..<256).map { byte in
        (0..<8).reduce(byte) { crc, _ in crc & 1 == 0 ? crc >> 1 : (crc >> 1) ^ 0xedb8_8320 }
    }

    /// Returns the partition of a key.
    ///
    /// - Parameters:
    ///   - key: The record's key.
    ///   - count: The topic's number of partitions.
    /// - Returns: The partition, or nil if the key selects none or `count` is not positive.
    public func partition(ofKey key: [UInt8], among count: Int) -> Int32? {
        count > 0 ? index(of: ByteSlice(key), among: count).map { Int32(clamping: $0) } : nil
    }

    func index(of key: ByteSlice, among count: Int) -> Int? {
        switch self {
        case .murmur2: Int(key.withSpan { Self.murmur2Hash($0) } & 0x7fff_ffff) % count
        case .crc32: key.isEmpty ? nil : Int(key.withSpan { Self.crc32Hash($0) }) % count
        }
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

    /// The CRC-32 of zlib, which differs from the CRC-32C of record batches.
    private static func crc32Hash(_ key: Span<UInt8>) -> UInt32 {
        let table = crcTable
        var crc = UInt32.max
        for position in key.indices {
            crc = table[Int(UInt8(truncatingIfNeeded: crc) ^ key[position])] ^ (crc >> 8)
        }
        return ~crc
    }
}
