public import MartletController
internal import MartletCryptography
public import MartletModel

/// The token of a cluster user that has logged in with its password.
///
///     kind.name.time.signature, in hexadecimal digits
///
/// The signing key is derived from the cluster's secret and the user's credentials. Every node can
/// therefore verify the token, and none can once the user is deleted or its password has changed.
public struct ClusterToken: Sendable, Equatable {
    /// Where a token is valid; the kinds have different lifetimes, so one is never accepted for another.
    public enum Kind: String, Sendable {
        case etcd = "u"
        case webSession = "s"
    }

    public static let sessionMilliseconds: Int64 = 12 * 3_600_000
    public static let etcdPrefix = ByteSlice(Kind.etcd.rawValue + ".")

    /// Enough for the longest user name in hexadecimal digits, a time and a signature.
    private static let bytesMax = 1_024
    private static let signatureBytes = 16

    public let kind: Kind

    /// The user's stored name, such as `acme/alice`.
    public var name: String

    /// In milliseconds since the Unix epoch.
    public var issuedAt: Int64

    public init(_ kind: Kind, name: String, issuedAt: Int64) {
        self.kind = kind
        self.name = name
        self.issuedAt = issuedAt
    }

    /// Nil unless the text is a token with a valid signature.
    public init?(_ kind: Kind, text: ByteSlice, of users: UserTable) {
        guard text.count <= Self.bytesMax else { return nil }
        let parts = text.text.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 4, let name = Self.bytes(hex: parts[1]),
            let time = Int64(parts[2], radix: 16)
        else { return nil }
        self.init(kind, name: String(decoding: name, as: UTF8.self), issuedAt: time)
        // An unknown user's token is signed as well, so that the time taken does not reveal who exists.
        let isSigned = ByteSlice(self.text(of: users)).isSecretlyEqual(to: text)
        guard isSigned, users[self.name] != nil else { return nil }
    }

    /// Whether an etcd token's name has a tenant's prefix, on a node whose `users` predate all tenants.
    ///
    /// Such a user may have a slash in its name too. Only a token with a slash is decoded and verified.
    public static func namesUnknownTenant(_ text: ByteSlice, among users: UserTable) -> Bool {
        let name = stride(from: etcdPrefix.count, to: text.count - 1, by: 2).lazy
            .prefix { text[$0] != UInt8(ascii: ".") }
        let hasSlash = name.contains {
            text[$0] == UInt8(ascii: "2") && text[$0 + 1] == UInt8(ascii: "f")
        }
        return hasSlash && ClusterToken(.etcd, text: text, of: users) == nil
    }

    public func text(of users: UserTable) -> String {
        let content =
            "\(kind.rawValue).\(Self.hex(Array(name.utf8))).\(String(issuedAt, radix: 16))"
        let key = ByteSlice(users.seed.array + (users[name]?.secret ?? []))
        let signature = HashAlgorithm.sha256.hmac(of: ByteSlice(content), key: key)
        return content + "." + Self.hex(signature[0..<Self.signatureBytes].array)
    }

    /// An etcd token that is not in use expires much sooner than its ID says.
    public func id(of users: UserTable) -> CredentialID {
        CredentialID(
            kind == .etcd ? .token : .session,
            expiresAt: issuedAt &+ Self.sessionMilliseconds,
            hashing: Array(text(of: users).utf8)
        )
    }

    private static func hex(_ bytes: [UInt8]) -> String {
        bytes.reduce(into: "") { $0 += String($1 >> 4, radix: 16) + String($1 & 15, radix: 16) }
    }

    private static func bytes(hex: Substring) -> [UInt8]? {
        let digits = hex.compactMap(\.hexDigitValue)
        guard digits.count == hex.utf8.count, digits.count.isMultiple(of: 2) else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map {
            UInt8(digits[$0] << 4 | digits[$0 + 1])
        }
    }
}

extension CredentialID {
    public init(_ kind: Kind, expiresAt: Int64, hashing bytes: [UInt8]) {
        self.init(
            kind,
            expiresAt: expiresAt,
            digest: HashAlgorithm.sha256.digest(of: ByteSlice(bytes))
        )
    }
}

extension UserRecord {
    /// A number that changes with the user's credentials, and does not reveal them.
    public var fingerprint: UInt64 {
        let digest = HashAlgorithm.sha256.digest(of: ByteSlice(secret))
        return digest[0..<8].array.reduce(0) { $0 << 8 | UInt64($1) }
    }

    fileprivate var secret: [UInt8] {
        credentials.flatMap { $0.salt.array + $0.storedKey.array + $0.serverKey.array }
    }
}
