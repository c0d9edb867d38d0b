/// A part of a node's report that can be requested by its raw value.
public enum ReportSection: String, Sendable, CaseIterable {
    case host, transactions, traffic, events, settings, groups, metrics, conditions
    case slowRequests = "slow-requests"
    case trafficHistory = "traffic-history"
}

/// One node's answer to `CollectReports`, with a field for each section that was requested.
///
/// Nodes of different versions exchange it as JSON, so a field that is added later must be optional.
/// It never contains keys, values or credentials. Times are milliseconds since the Unix epoch.
public struct NodeReport: Codable, Sendable, Equatable {
    public var host: HostReport?
    public var conditions: [Condition]?

    /// The open transactions of the partitions that the node leads, longest idle first.
    public var transactions: [OpenTransactionReport]?
    public var traffic: TrafficSample?

    /// Consecutive intervals, oldest first; the last one ended at most about one interval ago.
    public var trafficHistory: [TrafficInterval]?
    public var events: EventsReport?
    public var settings: [SettingReport]?
    public var groups: [GroupReport]?

    /// The page that `/metrics` serves.
    public var metrics: String?
    public var slowRequests: [SlowRequestReport]?

    public init() {}
}

/// A transaction that holds back the `read_committed` consumers of a partition.
public struct OpenTransactionReport: Codable, Sendable, Equatable {
    public var topic: String
    public var partition: Int
    public var producer: Int64
    public var startOffset: Int64

    /// The time since its producer last wrote to the partition, by the group's clock.
    public var idleMs: Int64

    public init(topic: String, partition: Int, producer: Int64, startOffset: Int64, idleMs: Int64) {
        self.topic = topic
        self.partition = partition
        self.producer = producer
        self.startOffset = startOffset
        self.idleMs = idleMs
    }
}

/// A setting in effect, with anything that could be a secret removed from its value.
public struct SettingReport: Codable, Sendable, Equatable {
    public var name: String
    public var value: String?

    /// The flag, variable or line of a file, `default`, or `cluster` for a replicated setting.
    public var origin: String

    public init(name: String, value: String?, origin: String) {
        self.name = name
        self.value = value
        self.origin = origin
    }
}

/// The Raft state of one of a node's replicas; members are given by name.
public struct GroupReport: Codable, Sendable, Equatable {
    public var group: UInt64
    public var name: String
    public var shard = 0
    public var leader: String?
    public var term: UInt64 = 0
    public var lastIndex: UInt64 = 0
    public var lastTerm: UInt64 = 0
    public var durableIndex: UInt64 = 0
    public var commitIndex: UInt64 = 0
    public var appliedIndex: UInt64 = 0
    public var voters: [String] = []
    public var outgoingVoters: [String] = []
    public var learners: [String] = []
    public var damaged = false

    public init(group: UInt64, name: String) {
        self.group = group
        self.name = name
    }
}

/// A node's recent events, oldest first.
public struct EventsReport: Codable, Sendable, Equatable {
    public var items: [ClusterEvent]

    /// How many older events no longer fit in the node's memory.
    public var dropped: UInt64

    public init(items: [ClusterEvent], dropped: UInt64) {
        self.items = items
        self.dropped = dropped
    }
}

/// A record of a node's log, timed by that node's clock.
public struct ClusterEvent: Codable, Sendable, Equatable {
    public var timeMs: Int64
    public var node: String
    public var level: String
    public var message: String
    public var fields: [String: String]

    public init(
        timeMs: Int64,
        node: String,
        level: String,
        message: String,
        fields: [String: String]
    ) {
        self.timeMs = timeMs
        self.node = node
        self.level = level
        self.message = message
        self.fields = fields
    }
}

/// An entry of a node's slow-request log.
public struct SlowRequestReport: Codable, Sendable, Equatable {
    public var timeMs: Int64
    public var node: String
    public var `protocol`: String
    public var method: String
    public var durationMs: UInt64
    public var status: String
    public var tenant: String?
    public var user: String?
    public var resource: String?
    public var traceId: String?

    public init(
        timeMs: Int64,
        node: String,
        protocol: String,
        method: String,
        durationMs: UInt64,
        status: String
    ) {
        self.timeMs = timeMs
        self.node = node
        self.protocol = `protocol`
        self.method = method
        self.durationMs = durationMs
        self.status = status
    }
}
