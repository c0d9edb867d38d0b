internal import MartletModel

/// When the tokens that `Authenticate` issues expire.
public struct TokenLifetime: Sendable {
    public var nanoseconds = Limits.tokenNanoseconds

    /// Whether the lifetime starts again at each use, as for etcd's simple tokens, unlike for its JWTs.
    public var isRenewedByUse = true

    var milliseconds: Int64 { Int64(nanoseconds / 1_000_000) }

    /// The expiry of a valid token that is used at `now`.
    func expiry(at now: Instant, ageMilliseconds age: Int64) -> Instant {
        let spent = isRenewedByUse ? 0 : UInt64(min(max(age, 0), milliseconds)) * 1_000_000
        return now + (nanoseconds - spent)
    }

    /// The expiry of a remembered token after another use.
    func renewed(_ expiry: Instant, at now: Instant) -> Instant {
        isRenewedByUse ? now + nanoseconds : expiry
    }
}
