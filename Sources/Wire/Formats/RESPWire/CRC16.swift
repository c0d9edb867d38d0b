public import MartletModel

/// CRC-16/XMODEM, from which Redis Cluster takes a key's hash slot.
public enum CRC16 {
    private static let table: [UInt16] = (0..<256).map { (byte: UInt16) in
        (0..<8).reduce(byte << 8) { sum, _ in sum << 1 ^ (sum & 0x8000 == 0 ? 0 : 0x1021) }
    }

    /// `start` is the checksum of the preceding bytes.
    public static func of(_ bytes: ByteSlice, after start: UInt16 = 0) -> UInt16 {
        let table: [UInt16] = table
        return bytes.withSpan { span in
            var sum: UInt16 = start
            for index in span.indices { sum = sum << 8 ^ table[Int(UInt8(sum >> 8) ^ span[index])] }
            return sum
        }
    }
}
