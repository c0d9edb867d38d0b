/// FNV-1a (Fowler, Noll, Vo), 64 bits: a number for a name that is the same on every node, for good.
///
/// Whoever wants to can make names that share it.
public enum FNV1a {
    public static func hash(of bytes: UnsafeRawBufferPointer) -> UInt64 {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01b3 }
        return hash
    }

    public static func hash(of slice: ByteSlice) -> UInt64 {
        slice.withUnsafeBytes { hash(of: $0) }
    }
}
