public import NIOSSL

/// A client's timeout, TLS settings and credentials.
public struct ClientAccess: Sendable {
    /// The timeout of each connection attempt and request.
    public var timeoutSeconds: Int64

    /// Nil for plaintext.
    public var tls: NIOSSLContext?

    /// Nil for anonymous access.
    public var user: User?

    /// An OIDC token that is sent instead of a user's password.
    public var token: BearerToken?

    public struct BearerToken: Sendable {
        public var text: String

        public init(_ text: String) { self.text = text }
    }

    public struct User: Sendable {
        public var name: String
        public var password: String

        /// Overrides `BrokerSettings.passwordMechanism` for this user.
        public var mechanism: BrokerSettings.PasswordMechanism?

        public init(
            name: String,
            password: String,
            mechanism: BrokerSettings.PasswordMechanism? = nil
        ) {
            self.name = name
            self.password = password
            self.mechanism = mechanism
        }
    }

    public init(
        timeoutSeconds: Int64 = 5,
        tls: NIOSSLContext? = nil,
        user: User? = nil,
        token: BearerToken? = nil
    ) {
        self.timeoutSeconds = timeoutSeconds
        self.tls = tls
        self.user = user
        self.token = token
    }
}

/// Keeps the password out of logs.
extension ClientAccess.User: CustomStringConvertible {
    public var description: String { "user \(name)" }
}

/// Keeps the token out of logs.
extension ClientAccess.BearerToken: CustomStringConvertible {
    public var description: String { "bearer token" }
}
