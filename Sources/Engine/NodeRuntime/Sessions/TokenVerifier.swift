public import MartletController

/// The claims of a bearer token whose signature, issuer, audience and lifetime have been checked.
public struct VerifiedToken: Sendable, Equatable {
    /// The tenant's name; nil means `default`.
    public var tenant: String?
    public var user: String

    /// When the token expires, in milliseconds since the Unix epoch.
    public var expiresAt: Int64

    /// Likewise; zero if the token does not say, so that it never counts as newer than a deletion.
    public var issuedAt: Int64 = 0
    public var groups: [String] = []

    /// The name under which the token can be revoked.
    public var id: CredentialID?

    public init(tenant: String?, user: String, expiresAt: Int64) {
        self.tenant = tenant
        self.user = user
        self.expiresAt = expiresAt
    }
}

/// Why a bearer token was not accepted; the reason never quotes the token.
public enum TokenError: Error, Sendable, Equatable {
    case invalid(reason: String)

    /// The token could not be checked, so the client should retry.
    case unavailable
}

/// Checks OIDC tokens off the shards' threads.
public protocol TokenVerifier: Sendable {
    /// Calls `completion` exactly once, on any thread.
    func verify(
        _ token: String,
        completion: @escaping @Sendable (Result<VerifiedToken, TokenError>) -> Void
    )
}
