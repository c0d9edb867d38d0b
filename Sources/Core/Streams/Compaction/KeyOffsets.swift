internal import MartletCryptography
internal import MartletModel

/// The latest offset of each key; never iterated, so hash order cannot affect results.
struct KeyOffsets: Sendable {
    private var offsets: [KeyFingerprint: Offset] = [:]

    var count: Int { offsets.count }

    /// Records a key's offset; calls must be in offset order.
    mutating func note(_ key: ByteSlice, at offset: Offset) {
        offsets[KeyFingerprint(key)] = offset
    }

    subscript(key: ByteSlice) -> Offset? { offsets[KeyFingerprint(key)] }
}

/// A 16-byte key digest, which bounds the offset map's memory per key.
///
/// Keys of up to 15 bytes are stored verbatim. Longer keys use 120 bits of SHA-256, so that a
/// client cannot craft a key that compacts away another's record.
struct KeyFingerprint: Sendable, Hashable {
    private var high: UInt64 = 0
    private var low: UInt64 = 0

    private static let ownBytesMax = 15

    init(_ key: ByteSlice) {
        let isShort = key.count <= Self.ownBytesMax
        let bytes = isShort ? key : SHA256.of(key)[0..<Self.ownBytesMax]
        bytes.withUnsafeBytes { bytes in
            for (index, byte) in bytes.enumerated() {
                if index < 8 {
                    high = high << 8 | UInt64(byte)
                } else {
                    low = low << 8 | UInt64(byte)
                }
            }
        }
        // The last byte is a short key's length, or 0xff for a hash.
        low = low << 8 | (isShort ? UInt64(key.count) : 0xff)
    }
}
