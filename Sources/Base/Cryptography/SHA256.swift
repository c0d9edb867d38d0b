internal import Crypto
public import MartletModel

/// An incremental SHA-256 (FIPS 180-4) over byte slices, computed by swift-crypto.
public struct SHA256: Sendable {
    /// The length of a digest in bytes.
    public static var byteCount: Int { Crypto.SHA256.Digest.byteCount }

    private var state = Crypto.SHA256()

    public init() {}

    public mutating func add(_ slice: ByteSlice) {
        slice.withUnsafeBytes { state.update(bufferPointer: $0) }
    }

    /// The digest of everything added so far.
    ///
    /// More bytes may be added afterwards.
    public var digest: ByteSlice { ByteSlice(Array(state.finalize())) }

    public static func of(_ slice: ByteSlice) -> ByteSlice {
        var hash = SHA256()
        hash.add(slice)
        return hash.digest
    }
}
