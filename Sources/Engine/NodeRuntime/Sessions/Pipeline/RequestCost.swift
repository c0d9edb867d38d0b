/// The order in which an overloaded shard gives up work, last first.
public enum RequestPriority: Sendable, Equatable {
    /// Heartbeats, lease renewals and administration, which are never shed.
    case control
    case interactive

    /// Large reads and writes.
    case bulk
}

/// Which byte quota a request is subject to.
public enum Transfer: Sendable, Equatable {
    case none

    /// Its size is charged afterwards, by ``RequestPipeline/charge(_:client:readBytes:)``.
    case read
    case write(byteCount: Int)
}

/// What a request needs of the quotas and the audit log, as far as is known before it executes.
public struct RequestCost: Sendable {
    /// Whether the request causes an audit event.
    public enum Audit: Sendable {
        case never

        /// It waits while its caller outruns the log, but not for a log that has stalled.
        case possible

        /// It needs room in its caller's share of the queue, or in the admins' reserve.
        case certain(isClusterAdmin: Bool)
    }

    public enum Billing: Sendable {
        /// Rejected above a quota, and otherwise charged.
        case enforced

        /// Always charged, because the front enforces quotas by pausing the connection.
        case paced

        /// Rejected above a quota, but charged by the operations that it calls.
        case indirect

        /// A cluster admin's administration, which must be able to raise a quota.
        case exempt
    }

    public var priority: RequestPriority
    public var transfer: Transfer
    public var audit: Audit
    public var billing: Billing

    public init(
        _ priority: RequestPriority,
        _ transfer: Transfer = .none,
        audit: Audit = .never,
        billing: Billing = .enforced
    ) {
        self.priority = priority
        self.transfer = transfer
        self.audit = audit
        self.billing = billing
    }
}
