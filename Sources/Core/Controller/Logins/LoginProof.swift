public import MartletBytes

/// What a login rests on, so that it can be checked again wherever one of its requests takes effect.
///
/// It is a class because every request copies its `Identity`.
public final class LoginProof: Sendable, Hashable {
    /// The stored user whose password was checked; deleting that user ends the login.
    public let storedUser: String?

    /// The user's fingerprint, if changing the password also ends the login.
    public let fingerprint: UInt64?

    /// The session or token that was presented.
    public let credential: CredentialID?

    /// When the login ends, in milliseconds since the Unix epoch.
    public let expiresAt: Int64

    /// The groups that an OIDC token claims.
    public let groups: [ExactName]

    public init(
        storedUser: String? = nil,
        fingerprint: UInt64? = nil,
        credential: CredentialID? = nil,
        expiresAt: Int64 = .max,
        groups: [ExactName] = []
    ) {
        self.storedUser = storedUser
        self.fingerprint = fingerprint
        self.credential = credential
        self.expiresAt = expiresAt
        self.groups = groups
    }

    /// Decodes the proof of a request that another node has forwarded.
    public convenience init(from reader: inout ByteReader) throws(DecodeError) {
        let user = try reader.lengthPrefixed().text
        let fingerprint: UInt64? = try reader.byte() == 0 ? nil : reader.varint()
        let credential = try reader.byte() == 0 ? nil : CredentialID(from: &reader)
        let expiry = Int64(bitPattern: try reader.varint())
        var groups: [ExactName] = []
        for _ in 0..<(try reader.varint()) {
            groups.append(ExactName(try reader.lengthPrefixed().text))
        }
        self.init(
            storedUser: user.isEmpty ? nil : user,
            fingerprint: fingerprint,
            credential: credential,
            expiresAt: expiry,
            groups: groups
        )
    }

    public func write(to writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(storedUser ?? ""))
        writer.byte(fingerprint == nil ? 0 : 1)
        if let fingerprint { writer.varint(fingerprint) }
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
                && left.expiresAt == right.expiresAt
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(credential?.expiresAt) }
}
