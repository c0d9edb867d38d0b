internal import HTTPTypes
public import MartletModel
internal import MartletNodeRuntime

/// What a request presents to prove who sent it.
public enum Credential: Sendable, Equatable {
    public static let cookieName = "martlet_session"

    case password(user: String, ByteSlice)

    /// An OIDC token.
    case token(String)

    /// A `ClusterToken` from the session cookie.
    case session(String)

    /// The common name of a verified client certificate.
    case certificate(String)

    /// The `Authorization` header takes precedence over the cookie, and that over a certificate.
    public static func of(_ request: APIRequest) async throws(APIError) -> Credential? {
        if let header = request.headers[.authorization] { return try Credential(header: header) }
        if let cookie = Credential(cookieOf: request) { return cookie }
        return await request.connection.certificateName().map(Credential.certificate)
    }

    public init?(cookieOf request: APIRequest) {
        guard let cookie = request.cookie(Self.cookieName), !cookie.isEmpty else { return nil }
        let isSession = cookie.hasPrefix(ClusterToken.Kind.webSession.rawValue + ".")
        self = isSession ? .session(cookie) : .token(cookie)
    }

    public init(header: String) throws(APIError) {
        let parts = header.split(separator: " ")
        let scheme = parts.count == 2 ? parts[0].lowercased() : ""
        if scheme == "bearer" {
            self = .token(String(parts[1]))
        } else if scheme == "basic", let bytes = Base64.decode(Array(parts[1].utf8)),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        {
            guard let user = String(validating: bytes[..<colon], as: UTF8.self) else {
                throw APIError(.unauthenticated, "the user name is not valid UTF-8")
            }
            self = .password(user: user, ByteSlice(Array(bytes[(colon + 1)...])))
        } else {
            throw APIError(.unauthenticated, "the Authorization header must be Basic or Bearer")
        }
    }
}

extension HTTPConnection {
    /// Whether secrets may be sent, by the same rule as SASL/PLAIN on the Kafka port.
    public var isPrivate: Bool { isEncrypted || isLoopback }
}
