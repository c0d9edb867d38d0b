public import NIOSSL

/// A client's timeout, TLS settings and credentials.
public struct ClientAccess: Sendable {
    /// The timeout of each connection attempt and request.
    public var timeoutSeconds: Int64

    /// Nil for plaintext.
    public var tls: NIOSSLContext?

    /// Nil for anonymous access.
    public var user: User?

    public struct User: Sendable {
        public var name: String
        public var password: String

        public init(name: String, password: String) {
            self.name = name
            self.password = password
        }
    }

    public init(timeoutSeconds: Int64 = 5, tls: NIOSSLContext? = nil, user: User? = nil) {
        self.timeoutSeconds = timeoutSeconds
        self.tls = tls
        self.user = user
    }
}

/// Keeps the password out of logs.
extension ClientAccess.User: CustomStringConvertible {
    public var description: String { "user \(name)" }
}
