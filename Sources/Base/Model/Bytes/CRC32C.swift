internal import MartletCChecksum

/// CRC-32C (Castagnoli), the checksum of journal frames, Kafka batches and etcd's HashKV.
public struct CRC32C: Sendable, Equatable {
    /// The checksum of all that was added so far.
    public private(set) var value: UInt32

    public init() { value = 0 }

    /// Goes on from a checksum computed earlier.
    public init(continuing value: UInt32) { self.value = value }

    public mutating func add(_ bytes: UnsafeRawBufferPointer) {
        guard let base = bytes.baseAddress else { return }
        value = martlet_crc32c(value, base, bytes.count)
    }

    public mutating func add(_ slice: ByteSlice) { slice.withUnsafeBytes { add($0) } }

    public mutating func add(_ array: [UInt8]) { array.withUnsafeBytes { add($0) } }

    /// Adds bytes whose own checksum is known, without a look at them.
    public mutating func add(_ checksum: UInt32, ofBytes byteCount: Int) {
        value = martlet_crc32c_joined(value, checksum, byteCount)
    }

    /// Adds a slice, by its own `checksum` if that is known.
    public mutating func add(_ slice: ByteSlice, checksum: UInt32?) {
        if let checksum { add(checksum, ofBytes: slice.count) } else { add(slice) }
    }

    public static func of(_ slice: ByteSlice) -> UInt32 {
        var checksum = CRC32C()
        checksum.add(slice)
        return checksum.value
    }

    public static func of(_ array: [UInt8]) -> UInt32 { of(ByteSlice(array)) }
}
