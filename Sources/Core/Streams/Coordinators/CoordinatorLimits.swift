public enum CoordinatorLimits {
    /// The maximum groups per coordinator; listing and expiry sort all their IDs.
    public static let groupsMax = 20_000

    /// Bytes of a protocol type, and of a group ID that does not count as long.
    static let shortNameBytesMax = 255

    /// Bytes of one coordinator's long group IDs; one ListGroups response holds all 16 coordinators' groups.
    static let longGroupIDsBytesMax = 4 << 20

    /// The maximum members per group, including issued IDs; all must fit in one response and log
    /// entry.
    public static let membersMax = 2_000

    /// Protocols that a member offers; real clients offer a handful.
    public static let protocolsMax = 32

    /// The default of Kafka's `offset.metadata.max.bytes`.
    public static let offsetMetadataBytesMax = 4_096

    /// The highest `offset.metadata.max.bytes`, set by Kafka's 16-bit string length.
    public static let storedMetadataBytesMax = Int(Int16.max)

    /// The maximum size of any name or ID, set by Kafka's 16-bit string length.
    public static let nameBytesMax = Int(Int16.max)

    /// Bytes of a member's subscription over all its protocols, and of its assignment.
    public static let memberBytesMax = 1 << 20

    /// The maximum total size of a group's subscriptions, and separately of its assignments.
    ///
    /// Both go in one log entry, which must fit in a peer frame.
    public static let groupBytesMax = 16 << 20

    /// The maximum offsets per commit and per group, since all are held in memory.
    public static let offsetsMax = 200_000

    /// The shortest session, in milliseconds: Kafka's `group.min.session.timeout.ms`, as a change of
    /// leader must fit in.
    public static let sessionTimeoutMin: Int32 = 6_000

    /// The longest session, in milliseconds: Kafka's `group.max.session.timeout.ms`.
    public static let sessionTimeoutMax: Int32 = 1_800_000

    /// The value at which rebalance timeouts are capped, in milliseconds (one day).
    public static let rebalanceTimeoutMax: Int32 = 86_400_000

    /// The maximum wait for a new member's first generation, in milliseconds, as in Kafka.
    public static let newMemberJoinTimeout: Int64 = 300_000

    /// The retry delay for background proposals, in milliseconds.
    public static let proposalRetryDelay: Int64 = 1_000

    /// Offsets that one command lets expire, so that an entry stays small.
    public static let offsetsExpiredPerCommandMax = 1_000

    /// The groups scanned for expired offsets per call, about a millisecond of work.
    public static let groupsCheckedAtOnce = 64

    /// Topics that a member of the consumer protocol is subscribed to.
    public static let subscribedTopicsMax = 10_000

    /// Bytes of a regular expression that subscribes to topics.
    static let patternBytesMax = 4_096

    /// The maximum nesting depth of a pattern's groups.
    static let patternDepthMax = 100

    /// The highest count in `{}` in such an expression, as in RE2.
    static let patternRepetitionsMax = 1_000

    /// The maximum size of a compiled pattern, which bounds the work per input character.
    static let patternStepsMax = 4_000

    /// The maximum NFA steps visited per pattern and catalog, and a heartbeat's budget for all
    /// patterns.
    ///
    /// Typical patterns need a few thousand; the limit blocks a shard for about 50 ms.
    static let patternWorkMax = 400_000

    /// The cached DFA states per pattern, at 256 bytes each.
    static let patternStatesMax = 1_000

    /// Transactional IDs of one coordinator.
    public static let transactionalIDsMax = 100_000

    /// Partitions and groups of one transaction; its record, an entry of the log, names all of them.
    public static let transactionPartitionsMax = 10_000

    /// The longest transaction, in milliseconds: Kafka's `transaction.max.timeout.ms`.
    public static let transactionTimeoutMax: Int32 = 900_000

    /// The producer IDs reserved per log entry; a leader change discards the unused ones.
    public static let producersPerBlock: Int64 = 1_000

    /// The maximum requests that wait for a producer ID block.
    public static let producerWaitersMax = 10_000

    /// The transactional IDs scanned for expiry per call.
    public static let transactionsCheckedAtOnce = 1_000

    /// How long a proposal of unknown outcome is rechecked, in milliseconds.
    public static let doubtDuration: Int64 = 60_000

    /// Members of the consumer protocol in one chunk of a snapshot.
    public static let consumersPerChunk = 256

    /// Bytes after which a chunk of a snapshot ends; with the last record it may be longer.
    public static let snapshotChunkBytesWanted = 1 << 20
}
