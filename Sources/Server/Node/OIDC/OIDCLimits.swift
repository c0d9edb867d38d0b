/// The limits of token verification.
enum OIDCLimits {
    /// Tokens with long group lists reach several kilobytes.
    static let tokenBytesMax = 16 << 10

    /// The limits of a JSON Web Key Set, from a file or a server.
    static let keySetBytesMax = 1 << 20
    static let keysMax = 256

    /// The keys that are tried for a token without a key ID.
    static let keysPerTokenMax = 8

    /// The longest user or tenant name in a token; OpenID Connect limits `sub` to this.
    static let nameBytesMax = 255

    /// Tokens that are being verified on a node; more are not checked.
    static let pendingTokensMax = 2_048

    /// Those of the pending tokens that may wait for the key set to be reloaded.
    static let waitingTokensMax = 512

    /// The shortest time between two loads of the key set that unknown key IDs cause.
    static let reloadInterval = Duration.seconds(3)

    /// The time for a whole request for the key set.
    static let fetchSeconds: Int64 = 5

    /// How far the issuer's clock may be ahead, for the `nbf` claim.
    static let clockSkewSeconds = 60.0

    /// A later `exp` is treated as this time, in the year 2200, so that no conversion overflows.
    static let expirySecondsMax = 7_258_118_400.0
}
