/// How a client proves its identity.
public struct ClientCredentials: Sendable {
    package enum Method: Sendable {
        case password(user: String, password: String)
        case clientCertificate
        case oauth(@Sendable () async throws -> OAuthToken)
    }

    package let method: Method

    /// Authenticates as the user that the certificate in ``ClientConfiguration/tls`` names.
    public static let clientCertificate = ClientCredentials(method: .clientCertificate)

    /// Logs in with a password, which streams connections prove by SCRAM-SHA-256.
    ///
    /// - Parameters:
    ///   - user: The user's name.
    ///   - password: The user's password.
    /// - Returns: The credentials.
    public static func password(user: String, password: String) -> ClientCredentials {
        ClientCredentials(method: .password(user: user, password: password))
    }

    /// Sends OAuth bearer tokens.
    ///
    /// - Parameter provider: Returns a new token. It is called for the first connection, shortly
    ///   before a token expires, and after the server has rejected one; never concurrently.
    /// - Returns: The credentials.
    public static func oauth(
        _ provider: @escaping @Sendable () async throws -> OAuthToken
    ) -> ClientCredentials {
        ClientCredentials(method: .oauth(provider))
    }
}

extension ClientCredentials: CustomStringConvertible, CustomReflectable {
    /// A description without secrets.
    public var description: String {
        switch method {
        case .password(let user, _): "password of user \(user)"
        case .clientCertificate: "client certificate"
        case .oauth: "OAuth token provider"
        }
    }

    /// An empty mirror, which keeps secrets out of `dump`.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// An OAuth bearer token and its lifetime.
public struct OAuthToken: Sendable {
    /// The token as the identity provider issued it.
    public var value: String

    /// How long the token remains valid; with nil it is used until the server rejects it.
    public var expiresIn: Duration?

    /// Creates a token.
    ///
    /// - Parameters:
    ///   - value: The token as the identity provider issued it.
    ///   - expiresIn: How long it remains valid, if that is known.
    public init(_ value: String, expiresIn: Duration? = nil) {
        self.value = value
        self.expiresIn = expiresIn
    }
}

extension OAuthToken: CustomStringConvertible, CustomReflectable {
    /// A description without the token.
    public var description: String { "OAuth token" }

    /// An empty mirror, which keeps the token out of `dump`.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
