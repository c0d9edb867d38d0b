public import MartletController
public import MartletModel

/// The protocol-independent attributes of a request, which travel with it to the owning shard.
public struct RequestContext: Sendable, Equatable {
    public let identity: Identity

    /// When the client stops waiting, on the node's monotonic clock; nil if it set no timeout.
    public let deadline: Instant?

    public func isExpired(at now: Instant) -> Bool { deadline.map { now >= $0 } ?? false }
}

/// Why a request was not admitted; each front maps it to its protocol's error.
public enum AdmissionError: Error, Equatable {
    case shuttingDown
    case authenticationRequired

    /// The caller's tenant is suspended, or has been deleted.
    case tenantUnavailable
}

/// Decides whether a request may start, and resolves its context, in the same way for every protocol.
public struct Admission: Sendable {
    public private(set) var isShuttingDown = false

    public init() {}

    /// Rejects all later requests.
    public mutating func beginShutdown() { isShuttingDown = true }

    /// Returns the context of a request that arrived at `now`.
    ///
    /// - Parameters:
    ///   - identity: The caller.
    ///   - tenancy: The rules to apply; nil for a request that anyone may send, such as a login.
    ///   - requiresAuthentication: Whether the listener requires it, whatever the cluster does.
    ///   - timeoutNanoseconds: The client's timeout, which may have any value.
    ///   - now: The time of arrival.
    /// - Returns: The context to pass on with the request.
    /// - Throws: The reason to reject the request.
    public func admit(
        _ identity: Identity,
        under tenancy: Tenancy? = nil,
        requiresAuthentication: Bool = false,
        timeoutNanoseconds: UInt64? = nil,
        at now: Instant
    ) throws(AdmissionError) -> RequestContext {
        guard !isShuttingDown else { throw .shuttingDown }
        if identity.isAnonymous, requiresAuthentication || tenancy?.requiresAuthentication == true {
            throw .authenticationRequired
        }
        if identity.tenant != .default, let tenancy, tenancy[identity.tenant]?.isSuspended != false,
            !identity.has(.fullAccess)
        {
            throw .tenantUnavailable
        }
        return RequestContext(
            identity: identity,
            deadline: timeoutNanoseconds.map { now + min($0, .max - now.number) }
        )
    }
}
