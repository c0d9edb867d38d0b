internal import Crypto
internal import CryptoExtras
public import MartletModel

#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

/// A SHA-2 hash function, with the HMAC and PBKDF2 built on it.
///
/// This type adapts swift-crypto to `ByteSlice`. Every result is `digestBytes` long.
public enum HashAlgorithm: Sendable {
    case sha256
    case sha512

    public var digestBytes: Int {
        switch self {
        case .sha256: Crypto.SHA256.Digest.byteCount
        case .sha512: SHA512.Digest.byteCount
        }
    }

    public func digest(of message: ByteSlice) -> ByteSlice {
        switch self {
        case .sha256: SHA256.of(message)
        case .sha512: ByteSlice(Array(SHA512.hash(data: message.array)))
        }
    }

    /// Returns the HMAC (RFC 2104) of `message`.
    ///
    /// The key may have any length.
    public func hmac(of message: ByteSlice, key: ByteSlice) -> ByteSlice {
        let key = SymmetricKey(data: key.array)
        return switch self {
        case .sha256:
            ByteSlice(Array(HMAC<Crypto.SHA256>.authenticationCode(for: message.array, using: key)))
        case .sha512:
            ByteSlice(Array(HMAC<SHA512>.authenticationCode(for: message.array, using: key)))
        }
    }

    /// Derives a key from `password` with PBKDF2 (RFC 8018, section 5.2).
    ///
    /// `iterations` is clamped to `1...UInt32.max`. Callers enforce their own, narrower range.
    public func pbkdf2(_ password: ByteSlice, salt: ByteSlice, iterations: Int) -> ByteSlice {
        do {
            // The checked variant requires 210,000 rounds, and Kafka allows at most 16,384.
            let key = try KDF.Insecure.PBKDF2.deriveKey(
                from: password.array,
                salt: salt.array,
                using: self == .sha256 ? .sha256 : .sha512,
                outputByteCount: digestBytes,
                unsafeUncheckedRounds: max(1, Int(UInt32(clamping: iterations)))
            )
            return key.withUnsafeBytes { ByteSlice(copying: $0) }
        } catch {
            preconditionFailure("PBKDF2 failed with valid parameters: \(error)")
        }
    }
}
