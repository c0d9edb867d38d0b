internal import MartletStreams

/// A numeric broker setting of Kafka that the Kafka front or the coordinators apply.
public struct BrokerLimit: Sendable {
    public let name: String
    public let defaultValue: Int64
    public let range: ClosedRange<Int64>
    private let documentation: String

    fileprivate init(
        _ name: String,
        _ defaultValue: Int64,
        _ range: ClosedRange<Int64>,
        _ documentation: String
    ) {
        self.name = name
        self.defaultValue = defaultValue
        self.range = range
        self.documentation = documentation
    }

    var setting: ClusterSetting {
        ClusterSetting(
            name: name,
            kind: range.upperBound > Self.intMax ? .long : .int,
            defaultValue: "\(defaultValue)",
            documentation: documentation,
            rule: ClusterSetting.number(range)
        )
    }

    fileprivate static let intMax = Int64(Int32.max)
    private static let membersMax = Int64(CoordinatorLimits.membersMax)

    /// About 30 years in milliseconds, which leaves room for arithmetic in nanoseconds.
    private static let longMax: Int64 = 1_000_000_000_000

    public static let transactionTimeoutMax = BrokerLimit(
        "transaction.max.timeout.ms",
        900_000,
        1...intMax,
        "The longest transaction timeout that a producer may ask for."
    )
    public static let transactionalIDExpiration = BrokerLimit(
        "transactional.id.expiration.ms",
        604_800_000,
        1...intMax,
        "How long an unused transactional ID is kept."
    )
    public static let transactionTimeoutCheck = BrokerLimit(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        10_000,
        1...intMax,
        "How often transactions are checked for their timeout."
    )
    public static let transactionalIDCheck = BrokerLimit(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        3_600_000,
        1...intMax,
        "How often transactional IDs are checked for expiry."
    )
    public static let producerExpiration = BrokerLimit(
        "producer.id.expiration.ms",
        86_400_000,
        1...intMax,
        "How long a partition remembers an idle producer's sequence."
    )
    public static let initialRebalanceDelay = BrokerLimit(
        "group.initial.rebalance.delay.ms",
        3_000,
        0...intMax,
        "How long the first member of an empty classic group waits for others."
    )
    public static let sessionTimeoutMin = BrokerLimit(
        "group.min.session.timeout.ms",
        6_000,
        0...intMax,
        "The shortest session timeout of a classic group's member."
    )
    public static let sessionTimeoutMax = BrokerLimit(
        "group.max.session.timeout.ms",
        1_800_000,
        1...intMax,
        "The longest session timeout of a classic group's member."
    )
    public static let groupSize = BrokerLimit(
        "group.max.size",
        membersMax,
        1...membersMax,
        "The most members of a classic group."
    )
    public static let consumerGroupSize = BrokerLimit(
        "group.consumer.max.size",
        membersMax,
        1...membersMax,
        "The most members of a group with the consumer protocol."
    )
    public static let shareGroupSize = BrokerLimit(
        "group.share.max.size",
        membersMax,
        1...membersMax,
        "The most members of a share group."
    )
    public static let offsetsRetention = BrokerLimit(
        "offsets.retention.minutes",
        10_080,
        1...intMax,
        "How long the offsets of a group without members are kept."
    )
    public static let offsetsCheckInterval = BrokerLimit(
        "offsets.retention.check.interval.ms",
        600_000,
        1...longMax,
        "How often offsets are checked for expiry."
    )
    public static let offsetMetadataBytes = BrokerLimit(
        "offset.metadata.max.bytes",
        4_096,
        0...Int64(CoordinatorLimits.storedMetadataBytesMax),
        "The largest metadata of a committed offset."
    )
    public static let retentionCheckInterval = BrokerLimit(
        "log.retention.check.interval.ms",
        300_000,
        1...longMax,
        "How long a record stays in the log before retention can delete it."
    )
    public static let cleanerBackoff = BrokerLimit(
        "log.cleaner.backoff.ms",
        15_000,
        0...longMax,
        "How often topics are checked for compaction."
    )
    public static let connections = BrokerLimit(
        "max.connections",
        intMax,
        0...intMax,
        "The most Kafka connections of a node."
    )
    public static let connectionsPerAddress = BrokerLimit(
        "max.connections.per.ip",
        intMax,
        0...intMax,
        "The most Kafka connections from one address to a node."
    )
    public static let idleTimeout = BrokerLimit(
        "connections.max.idle.ms",
        600_000,
        1_000...longMax,
        "How long an idle connection stays open."
    )
    public static let reauthentication = BrokerLimit(
        "connections.max.reauth.ms",
        0,
        0...longMax,
        "How long a SASL login is valid; 0 is no limit."
    )
    public static let failedLoginDelay = BrokerLimit(
        "connection.failed.authentication.delay.ms",
        100,
        0...10_000,
        "The delay of a failed login's response."
    )
    public static let loginBytes = BrokerLimit(
        "sasl.server.max.receive.size",
        65_536,
        4_096...1_048_576,
        "The largest request before a login."
    )
    public static let requestBytes = BrokerLimit(
        "socket.request.max.bytes",
        104_857_600,
        65_536...104_857_600,
        "The largest request."
    )
    public static let fetchBytes = BrokerLimit(
        "fetch.max.bytes",
        57_671_680,
        1_024...intMax,
        "The most bytes of records in a response, unless one batch is larger."
    )
    public static let fetchSessions = BrokerLimit(
        "max.incremental.fetch.session.cache.slots",
        1_000,
        0...100_000,
        "The most fetch sessions of a node."
    )
    public static let partitionsOfPage = BrokerLimit(
        "max.request.partition.size.limit",
        2_000,
        1...intMax,
        "The most partitions in a DescribeTopicPartitions response."
    )

    static let all: [BrokerLimit] =
        [
            transactionTimeoutMax, transactionalIDExpiration, transactionTimeoutCheck,
            transactionalIDCheck, producerExpiration, initialRebalanceDelay, sessionTimeoutMin,
            sessionTimeoutMax, groupSize, consumerGroupSize, shareGroupSize, offsetsRetention,
            offsetsCheckInterval, offsetMetadataBytes, retentionCheckInterval, cleanerBackoff,
            connections, connectionsPerAddress, idleTimeout, reauthentication, failedLoginDelay,
            loginBytes, requestBytes, fetchBytes, fetchSessions, partitionsOfPage,
        ] + GroupDefault.all.flatMap { [$0.lowest, $0.value, $0.highest] }
}

/// The three broker settings behind a numeric group setting: its default and its bounds.
public struct GroupDefault: Sendable {
    public let value: BrokerLimit
    public let lowest: BrokerLimit
    public let highest: BrokerLimit

    /// Kafka names the bounds of `TYPE.NAME` as `group.TYPE.min.NAME` and `group.TYPE.max.NAME`.
    private init(
        _ type: String,
        _ name: String,
        _ defaultValue: Int64,
        _ bounds: ClosedRange<Int64>,
        within range: ClosedRange<Int64>? = nil
    ) {
        let (range, subject) = (range ?? bounds, "\(type).\(name) of a group.")
        value = BrokerLimit("group.\(type).\(name)", defaultValue, range, "The default \(subject)")
        lowest = BrokerLimit(
            "group.\(type).min.\(name)",
            bounds.lowerBound,
            range,
            "The lowest \(subject)"
        )
        highest = BrokerLimit(
            "group.\(type).max.\(name)",
            bounds.upperBound,
            range,
            "The highest \(subject)"
        )
    }

    /// Nil unless `name` is a numeric setting of a GROUP config resource.
    public static func of(groupSetting name: String) -> GroupDefault? {
        byGroupSetting[name]
    }

    private static let byGroupSetting = Dictionary(
        uniqueKeysWithValues: all.map { (String($0.value.name.trimmingPrefix("group.")), $0) }
    )

    private static let positive = 1...BrokerLimit.intMax

    static let all = [
        GroupDefault("consumer", "session.timeout.ms", 45_000, 45_000...60_000, within: positive),
        GroupDefault("consumer", "heartbeat.interval.ms", 5_000, 5_000...15_000, within: positive),
        GroupDefault(
            "consumer",
            "assignment.interval.ms",
            0,
            0...15_000,
            within: 0...BrokerLimit.intMax
        ),
        GroupDefault("share", "session.timeout.ms", 45_000, 45_000...60_000, within: positive),
        // A new coordinator waits 45 seconds for each member's first heartbeat.
        GroupDefault("share", "heartbeat.interval.ms", 5_000, 5_000...15_000, within: 1...30_000),
        GroupDefault(
            "share",
            "record.lock.duration.ms",
            Int64(ShareRules().lockMilliseconds),
            1_000...3_600_000
        ),
        GroupDefault(
            "share",
            "delivery.count.limit",
            Int64(ShareLimits.promptDeliveriesMax),
            1...1_000
        ),
        GroupDefault(
            "share",
            "partition.max.record.locks",
            Int64(ShareRules().locksMax),
            1...Int64(ShareLimits.recordLocksMax)
        ),
    ]
}
