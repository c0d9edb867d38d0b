internal import MartletClientCore
internal import MartletModel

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
        case .murmur2: key.murmur2Partition(among: count)
        case .crc32: key.isEmpty ? nil : Int(key.withSpan { Self.crc32Hash($0) }) % count
        }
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
