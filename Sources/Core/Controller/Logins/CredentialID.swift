public import MartletModel

/// Names one session, token or certificate without revealing it.
public struct CredentialID: Sendable, Hashable, Comparable, LosslessStringConvertible {
    public enum Kind: String, Sendable {
        case session, token, certificate

        /// All that were issued to a ``LoginOwner`` until its deletion; they need `FeatureLevel.safeDefaults`.
        case user, tenant
    }

    static let latestExpiry: Int64 = 1 << 52

    public let kind: Kind

    /// When the credential stops being valid for new logins, in Unix milliseconds from 0 to 2^52.
    public let expiresAt: Int64
    private let digest: UInt128

    /// `digest` is a cryptographic hash of a part that the holder cannot change; 16 bytes of it are kept.
    public init(_ kind: Kind, expiresAt: Int64, digest: ByteSlice) {
        self.init(kind, expiresAt, digest.array.prefix(16).reduce(0) { $0 << 8 | UInt128($1) })
    }

    private init(_ kind: Kind, _ expiresAt: Int64, _ digest: UInt128) {
        self.kind = kind
        self.expiresAt = min(max(expiresAt, 0), Self.latestExpiry)
        self.digest = digest
    }

    /// Accepts exactly what `description` gives, so that a truncated ID is an error.
    public init?(_ text: String) {
        let parts = text.utf8.count <= 64 ? text.split(separator: "-") : []
        guard parts.count == 3, let kind = Kind(rawValue: String(parts[0])),
            let expiry = Int64(parts[1]), let digest = UInt128(parts[2], radix: 16)
        else { return nil }
        self.init(kind, expiry, digest)
        guard description == text else { return nil }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let id = CredentialID(try reader.lengthPrefixed().text) else {
            throw .malformed("invalid credential ID")
        }
        self = id
    }

    public func write(to writer: inout ByteWriter) { writer.lengthPrefixed(ByteSlice(description)) }

    public var description: String {
        let hex = String(digest, radix: 16)
        return
            "\(kind.rawValue)-\(expiresAt)-\(String(repeating: "0", count: 32 - hex.count))\(hex)"
    }

    public static func < (left: Self, right: Self) -> Bool {
        (left.expiresAt, left.digest, left.kind.rawValue) < (
            right.expiresAt, right.digest, right.kind.rawValue
        )
    }
}
