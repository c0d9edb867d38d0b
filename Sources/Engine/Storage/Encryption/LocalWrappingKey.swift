internal import Crypto
internal import FoundationEssentials
public import MartletEnvironment
internal import MartletModel

/// A 256-bit key from a key file, which wraps a keyring with AES-256-GCM.
public struct LocalWrappingKey: Sendable {
    private static let context = [UInt8]("martlet keyring 1".utf8)

    /// The key itself, for its successor to wrap.
    public let secret: [UInt8]

    /// Parses 64 hexadecimal digits or base64, ignoring white space; nil for anything but 32 bytes.
    public init?(text: String) {
        let digits = text.filter { !$0.isWhitespace }
        let nibbles = digits.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        let bytes: [UInt8]
        if nibbles.count == 2 * Keyring.keyBytes, nibbles.count == digits.count {
            bytes = (0..<Keyring.keyBytes).map { UInt8(nibbles[2 * $0] << 4 | nibbles[2 * $0 + 1]) }
        } else {
            // Some tools omit the padding.
            let padded = digits.hasSuffix("=") ? digits : digits + "="
            bytes = Data(base64Encoded: padded).map { [UInt8]($0) } ?? []
        }
        guard bytes.count == Keyring.keyBytes else { return nil }
        secret = bytes
    }

    /// Accepts 32 raw bytes, unless they are all ASCII and therefore a password or a shorter key.
    public init?(raw bytes: [UInt8]) {
        guard bytes.count == Keyring.keyBytes, bytes.contains(where: { $0 >= 0x80 }) else {
            return nil
        }
        secret = bytes
    }

    /// Takes back the bytes of `secret`.
    public init?(secret: [UInt8]) {
        guard secret.count == Keyring.keyBytes else { return nil }
        self.secret = secret
    }

    private var key: SymmetricKey { SymmetricKey(data: secret) }

    /// Identifies the key without revealing it.
    public var fingerprint: String {
        let code = HMAC<SHA256>.authenticationCode(for: [UInt8]("fingerprint".utf8), using: key)
        return FileNumber.text(code.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
    }

    /// Returns the nonce, the ciphertext and the tag, in base64.
    public func wrap(_ secret: [UInt8], random: any RandomSource) -> String {
        guard let nonce = try? AES.GCM.Nonce(data: random.bytes(12).array),
            let box = try? AES.GCM.seal(
                secret,
                using: key,
                nonce: nonce,
                authenticating: Self.context
            ),
            let combined = box.combined
        else { preconditionFailure("AES-GCM failed with a valid key and nonce") }
        return combined.base64EncodedString()
    }

    /// Returns nil if `wrapped` was changed, or wrapped by another key.
    public func unwrap(_ wrapped: String) -> [UInt8]? {
        guard let combined = Data(base64Encoded: wrapped),
            let box = try? AES.GCM.SealedBox(combined: combined),
            let secret = try? AES.GCM.open(box, using: key, authenticating: Self.context)
        else { return nil }
        return [UInt8](secret)
    }
}
