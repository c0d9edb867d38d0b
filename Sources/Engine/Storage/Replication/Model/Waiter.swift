/// Identifies a pending request: a front's connection and that front's number for the request.
public struct Waiter: Sendable, Hashable {
    public var client: UInt32
    public var request: UInt64

    public init(client: UInt32, request: UInt64) {
        self.client = client
        self.request = request
    }

    /// A connection of the Kafka front, which numbers its connections independently.
    public static func ofStreams(_ connection: UInt32, request: UInt64) -> Waiter {
        Waiter(client: connection | streamsBit, request: request)
    }

    public var isOfStreams: Bool { client >> 30 == 1 }

    /// The connection's number within its front.
    public var connection: UInt32 { client & ~Self.streamsBit }

    private static let streamsBit: UInt32 = 1 << 30

    /// For a command whose outcome nobody awaits.
    public static let none = Waiter(client: .max, request: 0)

    /// For a request whose outcome goes to `ClusterPolicy.internalRequestCompleted`.
    public static func internalRequest(_ number: UInt64) -> Waiter {
        precondition(number > 0, "zero is reserved for Waiter.none")
        return Waiter(client: .max, request: number)
    }

    /// Whether the shard itself made the request.
    public var isInternal: Bool { client == .max }
}
