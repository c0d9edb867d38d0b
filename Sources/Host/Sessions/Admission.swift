public import Bytes
public import Model

/// The owner of a set of keyspaces, topics and quotas.
public struct TenantID: Identifier {
    public let number: UInt32
    public init(_ number: UInt32) { self.number = number }

    /// The tenant of every request.
    public static let `default` = TenantID(0)
}

/// The identity that a session has established for a request.
public enum Principal: Sendable, Equatable {
    case anonymous

    /// A user that was authenticated by a password, token or certificate.
    case user(ByteSlice)
}

/// The protocol-independent attributes of a request, which travel with it to the owning shard.
public struct RequestContext: Sendable, Equatable {
    public let tenant: TenantID
    public let principal: Principal

    /// When the client stops waiting, on the node's monotonic clock; nil if it set no timeout.
    public let deadline: Instant?

    public func isExpired(at now: Instant) -> Bool { deadline.map { now >= $0 } ?? false }
}

/// Why a request was not admitted; each front maps it to its protocol's error.
public enum AdmissionError: Error, Equatable {
    case shuttingDown
    case authenticationRequired
}

/// Decides whether a request may start, and resolves its context, in the same way for every protocol.
public struct Admission: Sendable {
    public private(set) var isShuttingDown = false

    public init() {}

    /// Rejects all later requests.
    public mutating func beginShutdown() { isShuttingDown = true }

    /// Returns the context of a request that arrived at `now`.
    ///
    /// The timeout comes from the client and may have any value.
    public func admit(
        _ principal: Principal,
        requiresAuthentication: Bool = false,
        timeoutNanoseconds: UInt64? = nil,
        at now: Instant
    ) throws(AdmissionError) -> RequestContext {
        guard !isShuttingDown else { throw .shuttingDown }
        guard !requiresAuthentication || principal != .anonymous else {
            throw .authenticationRequired
        }
        return RequestContext(
            tenant: .default,
            principal: principal,
            deadline: timeoutNanoseconds.map { now + min($0, .max - now.number) }
        )
    }
}
