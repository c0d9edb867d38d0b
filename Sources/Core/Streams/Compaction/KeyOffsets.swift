internal import MartletBytes
internal import MartletDigests
internal import MartletModel

/// The last offset of each key; a table that is asked, and never gone through.
struct KeyOffsets: Sendable {
    private var offsets: [KeyFingerprint: Offset] = [:]

    var count: Int { offsets.count }

    /// Offsets rise from call to call.
    mutating func note(_ key: ByteSlice, at offset: Offset) {
        offsets[KeyFingerprint(key)] = offset
    }

    subscript(key: ByteSlice) -> Offset? { offsets[KeyFingerprint(key)] }
}

/// Sixteen bytes that stand for a key, so that a table of keys has a size.
///
/// A short key stands for itself. Of a longer one it is the first 120 bits of its SHA-256: nobody
/// finds two keys that share them, not even who would like to have another's record compacted away.
struct KeyFingerprint: Sendable, Hashable {
    private var high: UInt64 = 0
    private var low: UInt64 = 0

    private static let ownBytesMax = 15

    init(_ key: ByteSlice) {
        let isShort = key.count <= Self.ownBytesMax
        let bytes = isShort ? key : SHA256.of(key)[0..<Self.ownBytesMax]
        bytes.withUnsafeBytes { bytes in
            for (place, byte) in bytes.enumerated() {
                if place < 8 {
                    high = high << 8 | UInt64(byte)
                } else {
                    low = low << 8 | UInt64(byte)
                }
            }
        }
        // Its length, or one that no short key has.
        low = low << 8 | (isShort ? UInt64(key.count) : 0xff)
    }
}
