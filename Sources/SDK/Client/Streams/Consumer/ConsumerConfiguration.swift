/// What a ``Consumer`` reads, and how.
public struct ConsumerConfiguration: Sendable {
    /// Where a consumer continues when it has no valid offset.
    public enum OffsetReset: Sendable {
        /// At the oldest record.
        case earliest

        /// After the newest record, but at the oldest in a partition that is created while the consumer runs.
        case latest

        /// At the oldest record, unless the offset is beyond the end of the log: then at the end.
        case nearest

        /// Nowhere: the consumer fails with ``MartletError/Code/invalidOffset``.
        case fail
    }

    /// Which records of transactions a consumer sees.
    public enum Isolation: Sendable {
        /// Only those of committed transactions.
        case readCommitted

        /// Also those of open and aborted transactions.
        case readUncommitted
    }

    /// When a consumer commits offsets to its group.
    public enum CommitPolicy: Sendable, Equatable {
        /// Commits processed records at this interval, before a revocation and on closing.
        ///
        /// A record or batch is processed once the application asks for the next one.
        case automatic(interval: Duration)

        /// Commits only in ``Consumer/commit()`` and ``Consumer/commit(_:)``.
        case manual
    }

    enum Subscription: Sendable {
        case group(topics: [String])
        case topics([String])
        case partitions(Set<TopicPartition>)
    }

    let subscription: Subscription

    /// The group that stores the consumer's offsets, if any.
    public let groupID: String?

    /// Applies to partitions without a committed or initial offset, and to offsets out of range.
    public var offsetReset = OffsetReset.earliest

    /// Called with the offsets that `offsetReset` passes over after a position was out of range.
    package var onSkip: (@Sendable (TopicPartition, Range<Int64>) -> Void)?

    /// Where partitions without a committed offset start.
    public var initialOffsets: [TopicPartition: Int64] = [:]

    /// If set, the record sequences end once every assigned partition has reached its offset here.
    ///
    /// Records at or after these offsets are not returned, nor are those of other partitions.
    public var endOffsets: [TopicPartition: Int64]?

    /// Which records of transactions are returned.
    public var isolation = Isolation.readCommitted

    /// When offsets are committed; without a group, they never are.
    public var commitPolicy = CommitPolicy.automatic(interval: .seconds(5))

    /// The strategies that the member offers, in order of preference.
    public var assignmentStrategies = AssignmentStrategy.allCases

    /// Makes the consumer a static member (KIP-345); it must be unique within the group.
    ///
    /// A static member does not leave when it closes. If it returns within ``sessionTimeout``, it
    /// gets its partitions back without a rebalance.
    public var instanceID: String?

    /// How long the group waits for a heartbeat before it reassigns the member's partitions.
    public var sessionTimeout = Duration.seconds(45)

    /// How often the member sends a heartbeat, and so how soon it notices a rebalance.
    public var heartbeatInterval = Duration.seconds(3)

    /// How long the application may take to ask for the next record or batch.
    ///
    /// After that the member gives up its partitions, and it rejoins when the application asks.
    public var maxProcessingInterval = Duration.seconds(300)

    /// Called when the member's partitions change; an error from it ends the consumer.
    ///
    /// It runs between records, never while the application is processing one.
    public var onRebalance: (@Sendable (RebalanceEvent, Consumer) async throws -> Void)?

    /// The limit on fetched, unprocessed data, in bytes as stored.
    ///
    /// A batch that is larger than its fetch's share of the limit is still fetched.
    public var maxBufferedBytes = 32 << 20

    /// The most bytes that one fetch returns for one partition, apart from a larger first batch.
    public var maxPartitionFetchBytes = 1 << 20

    /// How long a broker may hold a fetch for which it has no records.
    public var maxFetchWait = Duration.milliseconds(500)

    /// How often the consumer looks for new partitions.
    public var metadataRefreshInterval = Duration.seconds(30)

    /// Whether the consumer waits for a missing topic, instead of failing after the request timeout.
    public var waitsForTopics = false

    /// How long a partition may be unreadable before the consumer fails; with nil, it logs warnings.
    ///
    /// Joining the group may keep failing for this long plus ``sessionTimeout``.
    public var unavailabilityTimeout: Duration?

    /// Whether no records are returned during a cooperative rebalance.
    ///
    /// A transaction that spanned a change of generation could not commit its offsets.
    var suspendsWhileJoining = false

    /// Configures a member of a consumer group, which shares the topics' partitions with the others.
    ///
    /// - Parameters:
    ///   - group: The group's ID.
    ///   - topics: The topics to consume.
    public init(group: String, topics: [String]) {
        subscription = .group(topics: topics)
        groupID = group
    }

    /// Configures a consumer of all partitions of the topics, without a group.
    ///
    /// - Parameter topics: The topics to consume.
    public init(topics: [String]) {
        subscription = .topics(topics)
        groupID = nil
    }

    /// Configures a consumer of fixed partitions, which joins no group.
    ///
    /// - Parameters:
    ///   - partitions: The partitions to consume.
    ///   - group: A group without members in which to store offsets.
    public init(partitions: some Sequence<TopicPartition>, committingTo group: String? = nil) {
        subscription = .partitions(Set(partitions))
        groupID = group
    }

    var topics: Set<String> {
        switch subscription {
        case .group(let topics), .topics(let topics): Set(topics)
        case .partitions(let partitions): Set(partitions.map(\.topic))
        }
    }

    var isGroupMember: Bool { if case .group = subscription { true } else { false } }

    var isCooperative: Bool { assignmentStrategies.allSatisfy { $0 == .cooperativeSticky } }

    var commitInterval: Duration? {
        guard groupID != nil, case .automatic(let interval) = commitPolicy else { return nil }
        return interval
    }

    func validate() throws(MartletError) {
        func require(_ condition: Bool, _ message: String) throws(MartletError) {
            if !condition { throw MartletError(.invalidConfiguration, message) }
        }
        try require(!topics.isEmpty, "a consumer needs at least one topic or partition")
        for topic in topics { try MartletError.validate(name: topic, of: "topic") }
        if let instanceID { try MartletError.validate(name: instanceID, of: "group instance") }
        // Whether a group ID may be empty is for the broker to say.
        if let groupID, !groupID.isEmpty { try MartletError.validate(name: groupID, of: "group") }
        try require(!assignmentStrategies.isEmpty, "assignmentStrategies must not be empty")
        try require(isGroupMember || instanceID == nil, "only a group member has an instanceID")
        let durations = [
            ("sessionTimeout", sessionTimeout), ("heartbeatInterval", heartbeatInterval),
            ("maxProcessingInterval", maxProcessingInterval), ("maxFetchWait", maxFetchWait),
            ("metadataRefreshInterval", metadataRefreshInterval),
            ("the commit interval", commitInterval ?? .seconds(1)),
            ("unavailabilityTimeout", unavailabilityTimeout ?? .seconds(1)),
        ]
        for (name, duration) in durations {
            try require(
                (.milliseconds(1) ... .seconds(24 * 86_400)).contains(duration),
                "\(name) must be between 1 ms and 24 days"
            )
        }
        try require(
            heartbeatInterval < sessionTimeout,
            "heartbeatInterval must be shorter than sessionTimeout"
        )
        try require(
            min(maxBufferedBytes, maxPartitionFetchBytes) >= 1_024,
            "maxBufferedBytes and maxPartitionFetchBytes must be at least 1024"
        )
        try require(
            initialOffsets.values.allSatisfy { $0 >= 0 }
                && (endOffsets ?? [:]).values.allSatisfy { $0 >= 0 },
            "initialOffsets and endOffsets must not be negative"
        )
    }
}

/// A change of a group member's partitions.
public enum RebalanceEvent: Sendable, Equatable {
    /// The member has joined, and gained these partitions, which may be none.
    ///
    /// None of their records has been returned yet, so the handler may seek.
    case assigned(Set<TopicPartition>)

    /// The member is about to give up these partitions, and can still commit their offsets.
    case revoked(Set<TopicPartition>)

    /// These partitions may already belong to other members, so their offsets cannot be committed.
    case lost(Set<TopicPartition>)
}
