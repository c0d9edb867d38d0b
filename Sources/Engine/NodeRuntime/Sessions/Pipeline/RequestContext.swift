public import MartletController
public import MartletModel

/// The protocol-independent attributes of a request, which travel with it to the owning shard.
public struct RequestContext: Sendable, Equatable {
    public let identity: Identity

    /// When the client stops waiting, on the node's monotonic clock; nil if it set no timeout.
    public let deadline: Instant?

    /// The client's timeout counts from `arrival`, and may have any value.
    public init(_ identity: Identity, timeoutNanoseconds: UInt64? = nil, at arrival: Instant) {
        self.identity = identity
        deadline = timeoutNanoseconds.map { arrival + min($0, .max - arrival.number) }
    }

    public func isExpired(at now: Instant) -> Bool { deadline.map { now >= $0 } ?? false }
}
