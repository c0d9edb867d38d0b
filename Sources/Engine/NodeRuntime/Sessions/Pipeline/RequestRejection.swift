/// Why a request may not go on, in the order of the checks; a front only translates it.
public enum RequestRejection: Error, Equatable {
    /// The node is catching up, and may have missed a revocation.
    case notReady
    case loginRequired
    case loginEnded(LoginError)
    case denied
    case tooManyConnections

    /// Too many of the caller's changes are waiting for the audit log.
    case auditBacklog

    /// A rate quota, or the tenant's share of an overloaded shard, is used up for this long.
    case throttled(nanoseconds: UInt64)
}
