public import MartletModel

/// The client's initial response in OAUTHBEARER (RFC 7628, section 3.1; KIP-255).
///
///     n,a=USER,^Aauth=Bearer TOKEN^AKEY=VALUE^A^A
///
/// Extensions (KIP-342) are ignored, because nothing signs them.
public struct OAuthBearerMessage: Sendable, Equatable {
    /// The user that the client wants to act as, if it names one.
    public var authorizationID: String?
    public var token: ByteSlice

    /// The server's challenge for a rejected token (section 3.2.2).
    public static let errorChallenge: ByteSlice = #"{"status":"invalid_token"}"#

    private static let separator: UInt8 = 1

    public init(token: ByteSlice, authorizationID: String? = nil) {
        self.token = token
        self.authorizationID = authorizationID
    }

    /// No error quotes the message, which contains a credential.
    public init(decoding message: ByteSlice) throws(SASLError) {
        let parts = message.parts(between: Self.separator)
        guard parts.count >= 4, parts.suffix(2).allSatisfy(\.isEmpty) else {
            throw .malformed("invalid OAUTHBEARER message: expected a GS2 header and 'auth='")
        }
        let tokens = parts.dropFirst().filter { $0.array.starts(with: "auth=".utf8) }
        guard tokens.count == 1, let value = tokens.first?.array.dropFirst("auth=".utf8.count)
        else {
            throw .malformed("the OAUTHBEARER message must have exactly one 'auth='")
        }
        let words = value.split(separator: UInt8(ascii: " "))
        guard words.count == 2, words[0].count == 6,
            String(decoding: words[0], as: UTF8.self).lowercased() == "bearer"
        else { throw .malformed("'auth=' must be 'Bearer' followed by a token") }
        self.init(
            token: ByteSlice(Array(words[1])),
            authorizationID: try Self.authorizationID(inHeader: parts[0])
        )
    }

    public var encoded: ByteSlice {
        let user = authorizationID.map { name in
            "a=" + name.unicodeScalars.map { SCRAMAttribute.escaped(String($0)) }.joined()
        }
        let start = Array("n,\(user ?? ""),\u{1}auth=Bearer ".utf8)
        return ByteSlice(start + token.array + [Self.separator, Self.separator])
    }

    private static func authorizationID(inHeader header: ByteSlice) throws(SASLError) -> String? {
        let fields = header.parts(between: UInt8(ascii: ","))
        guard fields.count == 3, fields[0] == "n" || fields[0] == "y", fields[2].isEmpty else {
            throw .malformed("the OAUTHBEARER message has no valid GS2 header")
        }
        guard !fields[1].isEmpty else { return nil }
        return try SCRAMAttribute.name(SCRAMAttribute.value("a", in: fields[1]))
    }
}
