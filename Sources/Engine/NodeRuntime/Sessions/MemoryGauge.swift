public import MartletController

/// The memory budgets that reject or delay clients; the raw values are for the health checks.
///
/// Keys, records and replicas have checks of their own.
public enum MemoryUse: String, CaseIterable, Sendable {
    case coordinator = "a coordinator's groups and transactional IDs"
    case partitionState = "partitions' producers, aborted transactions and share groups"
    case heldLog = "log entries that wait for a snapshot"
    case pendingWrites = "large writes that are not applied yet"
    case topicSettings = "topic settings"
    case groupSettings = "group settings"
    case acls = "ACLs"
    case users = "users, memberships and quotas"
    case revocations
    case logouts
    case etcdRequests = "incomplete etcd requests"
    case etcdResponses = "unread etcd responses"
    case etcdCalls = "open etcd calls and watches"
    case kafkaBuffers = "Kafka connections' buffers"
    case kafkaResponses = "unread Kafka responses"
    case kafkaRequests = "Kafka requests in progress"
    case pendingBatches = "batches that wait for validation"
    case httpBuffers = "HTTP bodies and responses"
    case cacheBuffers = "cache requests and replies"
    case xdsStreams = "xDS streams"
    case schemaParsing = "schemas that are being parsed"
}

/// A view of one memory budget that any thread may read.
public struct MemoryGauge: Sendable {
    public let use: MemoryUse
    private let limit: @Sendable () -> Int

    /// What a tenant holds, or for nil, what all holders do.
    public let heldBytes: @Sendable (TenantID?) -> Int

    public init(
        _ use: MemoryUse,
        limitBytes: @autoclosure @escaping @Sendable () -> Int,
        heldBytes: @escaping @Sendable (TenantID?) -> Int
    ) {
        self.use = use
        limit = limitBytes
        self.heldBytes = heldBytes
    }

    public var limitBytes: Int { limit() }

    public init(_ use: MemoryUse, _ budget: SharedBudget) {
        self.init(use, limitBytes: budget.limit) { tenant in
            tenant.map { budget.held(by: .tenant($0)) } ?? budget.used
        }
    }

    public init(_ use: MemoryUse, _ tally: BudgetTally) {
        self.init(use, limitBytes: tally.limit) { tenant in
            tenant.map { tally.held(by: .tenant($0)) } ?? tally.used
        }
    }
}

/// The gauges of one shard's fronts.
public final class MemoryGauges {
    private var sources: [() -> [MemoryGauge]] = []

    public var all: [MemoryGauge] { sources.flatMap { $0() } }

    /// `source` is called on the shard for each health report, and must not retain its front.
    public func add(_ source: @escaping () -> [MemoryGauge]) { sources.append(source) }
}
