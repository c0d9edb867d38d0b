public import MartletModel

/// The coordinator's configuration; all durations are in milliseconds.
public struct GroupSettings: Sendable, Equatable {
    /// The memory of one coordinator's groups and transactions, which tenants divide.
    public var stateBytesMax = 64 << 20

    /// How long the first member of an empty group waits for others: Kafka's
    /// `group.initial.rebalance.delay.ms`.
    public var initialRebalanceDelay: Int64 = 3_000

    /// How long the offsets of a group without members are kept: Kafka's `offsets.retention.minutes`.
    public var offsetsRetention: Int64 = 7 * 86_400_000

    /// The interval between expiry scans: Kafka's `offsets.retention.check.interval.ms`.
    public var offsetsCheckInterval: Int64 = 600_000

    /// How long a producer's last marker is kept to fence late commits: Kafka's
    /// `producer.id.expiration.ms`.
    public var producersRetention: Int64 = 86_400_000

    /// How long a member of the consumer protocol may be silent: Kafka's
    /// `group.consumer.session.timeout.ms`.
    public var consumerSessionTimeout: Int32 = 45_000

    /// Kafka's `group.consumer.heartbeat.interval.ms`.
    public var consumerHeartbeatInterval: Int32 = 5_000

    /// Kafka's `group.consumer.assignment.interval.ms`.
    public var assignmentInterval: Int32 = 0

    /// Kafka's `group.consumer.max.size`; `membersMax` applies to classic groups.
    public var consumersMax = CoordinatorLimits.membersMax
    public var offsetMetadataBytesMax = CoordinatorLimits.offsetMetadataBytesMax

    /// The timing of groups that have settings of their own, by group ID.
    public var timings: [ByteSlice: ConsumerGroupTiming] = [:]

    /// The current stored names of topics, where their offsets may be kept under another.
    public var topicNames: [ByteSlice: ByteSlice] = [:]

    /// The topics in the trash, whose offsets do not expire.
    public var deletedTopics: Set<ByteSlice> = []

    public var sessionTimeoutMin = CoordinatorLimits.sessionTimeoutMin
    public var sessionTimeoutMax = CoordinatorLimits.sessionTimeoutMax
    public var membersMax = CoordinatorLimits.membersMax

    public init() {}

    /// The timing of groups without settings of their own.
    public var defaultTiming: ConsumerGroupTiming {
        ConsumerGroupTiming(
            sessionTimeout: consumerSessionTimeout,
            heartbeatInterval: consumerHeartbeatInterval,
            assignmentInterval: assignmentInterval
        )
    }

    func timing(of group: ByteSlice) -> ConsumerGroupTiming { timings[group] ?? defaultTiming }
}
