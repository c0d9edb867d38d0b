/// The settings of one call to the etcd API.
public struct CallOptions: Sendable {
    /// What identifies the caller in place of the connection's login.
    public enum Credential: Sendable, Equatable {
        /// A token from `Authenticate`.
        case login(String)

        /// An OIDC token.
        case bearer(String)
    }

    /// Nil for the connection's keyspace.
    public var keyspace: String?

    /// Nil for the connection's login.
    public var credential: Credential?

    /// How long a unary call may take; nil for the connection's timeout.
    ///
    /// A timeout that is set here is also sent to the server.
    public var timeout: Duration?

    /// Whether a node without a leader rejects the call, and ends it if it is a stream.
    public var requiresLeader = false

    /// Further headers with lowercase names, such as `traceparent`.
    public var headers: [String: String] = [:]

    public init(keyspace: String? = nil, credential: Credential? = nil) {
        self.keyspace = keyspace
        self.credential = credential
    }
}
