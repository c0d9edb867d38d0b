public import MartletModel

/// What a login rests on, so that it can be checked again wherever one of its requests takes effect.
///
/// It is a class because every request copies its `Identity`.
public final class LoginProof: Sendable, Hashable {
    /// The stored user whose password was checked; deleting that user ends the login.
    public let storedUser: String?

    /// The stored user's fingerprint, which changes with its password.
    public let fingerprint: UInt64?

    /// When a certificate or OIDC token was issued, in Unix milliseconds; nil for a password.
    public let issuedAt: Int64?

    /// The session or token that was presented.
    public let credential: CredentialID?

    /// When the login ends, in milliseconds since the Unix epoch.
    public let expiresAt: Int64

    /// The groups that an OIDC token claims.
    public let groups: [ExactName]

    /// For a certificate whose time of issue is checked where its connection is tracked.
    public static let certificate = LoginProof(issuedAt: .max)

    public init(
        storedUser: String? = nil,
        fingerprint: UInt64? = nil,
        issuedAt: Int64? = nil,
        credential: CredentialID? = nil,
        expiresAt: Int64 = .max,
        groups: [ExactName] = []
    ) {
        self.storedUser = storedUser
        self.fingerprint = fingerprint
        self.issuedAt = issuedAt
        self.credential = credential
        self.expiresAt = expiresAt
        self.groups = groups
    }

    /// Decodes the proof of a request that another node has forwarded.
    public convenience init(from reader: inout ByteReader) throws(DecodeError) {
        let user = try reader.lengthPrefixed().text
        let stamp: UInt64? = try reader.byte() == 0 ? nil : reader.varint()
        let credential = try reader.byte() == 0 ? nil : CredentialID(from: &reader)
        let expiry = Int64(bitPattern: try reader.varint())
        var groups: [ExactName] = []
        for _ in 0..<(try reader.varint()) {
            groups.append(ExactName(try reader.lengthPrefixed().text))
        }
        self.init(
            storedUser: user.isEmpty ? nil : user,
            fingerprint: user.isEmpty ? nil : stamp,
            issuedAt: user.isEmpty ? stamp.map { Int64(bitPattern: $0) } : nil,
            credential: credential,
            expiresAt: expiry,
            groups: groups
        )
    }

    public func write(to writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(storedUser ?? ""))
        // One field has the fingerprint of a stored user, and otherwise the time of issue.
        let stamp = storedUser == nil ? issuedAt.map { UInt64(bitPattern: $0) } : fingerprint
        writer.byte(stamp == nil ? 0 : 1)
        if let stamp { writer.varint(stamp) }
        writer.byte(credential == nil ? 0 : 1)
        credential?.write(to: &writer)
        writer.varint(UInt64(bitPattern: expiresAt))
        writer.varint(UInt64(groups.count))
        for group in groups { writer.lengthPrefixed(ByteSlice(group.text)) }
    }

    public static func == (left: LoginProof, right: LoginProof) -> Bool {
        left === right
            || left.credential == right.credential && left.fingerprint == right.fingerprint
                && left.storedUser == right.storedUser && left.groups == right.groups
                && left.expiresAt == right.expiresAt && left.issuedAt == right.issuedAt
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(credential?.expiresAt) }
}
