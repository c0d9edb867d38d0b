internal import MartletController

/// The client of a call, as the node that it is connected to has identified it.
struct Caller: Sendable, Hashable {
    enum Credential: Sendable, Hashable {
        /// The cluster does not require authentication, or the method is open to everyone.
        case unchecked

        /// An `Authenticate` call, whose password is yet to be checked.
        ///
        /// The keyspace's own users are skipped if the selected keyspace does not exist.
        case login(triesKeyspaceUsers: Bool)

        /// A token of one of the keyspace's own users, which only a replica can verify.
        case keyspaceToken

        /// A client certificate, which may also name one of the keyspace's own users.
        case certificate

        /// A cluster user's token, valid while the user's credentials have this fingerprint.
        case password(fingerprint: UInt64)

        /// An OIDC token or an asserted identity, valid until this time in Unix milliseconds.
        case bearer(expiresAt: Int64)
    }

    /// The tenant that selects the keyspace, and the user if the session knows it.
    var identity = Identity.anonymous
    var credential = Credential.unchecked

    /// The client's IP address; empty if it is unknown.
    var host = ""

    /// Whether the caller is served only because the keyspace has its own authentication.
    var isProtected = false

    /// Whether the session saw that the cluster requires authentication.
    var isChecked: Bool { if case .unchecked = credential { false } else { true } }

    /// Whether `identity` is authenticated, so that the tenant's ACLs apply to it.
    var isClusterIdentity: Bool {
        switch credential {
        case .unchecked, .login, .keyspaceToken: false
        case .certificate: !identity.isAnonymous
        case .password, .bearer: true
        }
    }
}
