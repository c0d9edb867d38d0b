/// A queue whose dead letters cannot be written.
public struct BlockedQueue: Sendable, Hashable {
    public let name: String
    public let tenant: String
    public let reason: String

    public init(name: String, tenant: String, reason: String) {
        self.name = name
        self.tenant = tenant
        self.reason = reason
    }
}

/// Lets a shard's health checks ask the front that serves its queues.
public final class BlockedQueues {
    public var list: () -> [BlockedQueue] = { [] }
}
