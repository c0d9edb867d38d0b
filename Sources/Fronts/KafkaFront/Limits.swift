/// What a client may cost before it is told to stop.
public enum Limits {
    /// Connections of one shard; each costs a socket and some kilobytes.
    public static let connectionsMax = 20_000

    /// Bytes of a request, Kafka's `socket.request.max.bytes`.
    public static let requestBytesMax = 104_857_600

    /// Room that a request gets before its bytes have come, if its client has sent no longer one.
    static let promisedBytesMax = 64 * 1024

    /// What all connections of a shard hold together: parts of requests, and answers that are not taken.
    public static let heldBytesOfAllMax = 1 << 30

    /// Requests of one connection whose answers are not sent yet; the next is read when one is.
    ///
    /// Java's clients have five under way on one connection, librdkafka as many as it likes.
    public static let requestsInFlightMax = 256

    /// Bytes of these; a single one may be larger.
    ///
    /// More than a disk takes in the time that a sync needs, so that nobody waits for it in vain.
    static let unansweredBytesMax = 16 << 20

    /// Answers that wait for one client, and records that are read for it, before no more requests of it
    /// are read.
    public static let queuedBytesMax = 8 << 20

    /// Members that can hold one partition.
    public static let replicasMax = 1_000

    /// Bytes of records in one answer to Fetch, Kafka's `fetch.max.bytes`; a single batch may be
    /// larger.
    public static let fetchBytesMax = 57_671_680

    /// Batches that are decompressed to find one record by its time; the first is enough unless its
    /// producer lied, or the log begins within it.
    static let batchesSearchedMax = 4

    /// How long a fetch that finds too little may wait, whatever its client says.
    public static let fetchWaitMillisecondsMax: Int32 = 300_000

    /// How long a fetch waits for a leader's word before it is looked whether there still is a leader.
    static let inquiryLookNanoseconds: UInt64 = 100_000_000

    /// Consumers whose partitions are remembered, Kafka's
    /// `max.incremental.fetch.session.cache.slots`; others say everything each time.
    public static let fetchSessionsMax = 1_000

    /// Partitions of all these sessions; each takes some 250 bytes.
    public static let fetchSessionPartitionsMax = 400_000

    /// How long a session is unused before another may take its place, Kafka's
    /// `min.incremental.fetch.session.eviction.ms`.
    static let fetchSessionNanoseconds: UInt64 = 120_000_000_000

    /// Between two looks at all partitions of a session: so late it hears that another node leads one.
    static let fetchSessionLookNanoseconds: UInt64 = 1_000_000_000

    /// Entries that a follower may lack for consumers to be sent to it.
    static let replicaLagEntriesMax: UInt64 = 10_000

    /// Bytes of one setting's value: a list of 10,000 partitions with their replicas.
    static let settingBytesMax = 256 * 1024

    /// Partitions of a topic that is created without saying how many, Kafka's `num.partitions`.
    public static let partitionsByDefault = 1

    /// Replicas of a topic that is created without saying how many, if there are as many members.
    public static let replicasByDefault = 3

    /// Structures, texts and numbers of one request: who fetches from all of a cluster's partitions, each
    /// of a topic of its own, names 400,000.
    static let elementsOfRequestMax = 1 << 19

    /// Partitions of one page of DescribeTopicPartitions, Kafka's
    /// `max.request.partition.size.limit`.
    static let partitionsOfPageMax = 2_000

    /// Between two looks at what topics let go.
    static let retentionCheckNanoseconds: UInt64 = 5_000_000_000

    /// The same where there are many partitions: thousands of times what it takes to look at one.
    static let retentionCheckNanosecondsPerPartition: UInt64 = 2_500_000

    /// The longest that this makes it: Kafka's `log.retention.check.interval.ms`, five minutes.
    static let retentionCheckNanosecondsMax: UInt64 = 300_000_000_000

    /// How long a connection is kept that says nothing and waits for nothing: Kafka's
    /// `connections.max.idle.ms`, after which its clients connect again by themselves.
    public static let idleNanosecondsMax: UInt64 = 600_000_000_000

    /// How long a client that is told no more may go on sending before its connection is closed.
    static let leavingNanosecondsMax: UInt64 = 30_000_000_000

    /// Bytes of an answer that are handed to the socket at a time: what stays in a processor's cache.
    static let bytesPerBufferMax = 256 * 1024

    /// Answers that the clients of a shard have not taken before fetches are told that there is nothing
    /// yet.
    public static let unsentBytesOfAllMax = 512 << 20

    /// So many parts the room that is left of it has; records for one fetch take one: 16 MiB at first.
    static let answersSharingRoom = 32

    /// How long a client may leave an answer lying while others need that room.
    static let slowReaderNanoseconds: UInt64 = 5_000_000_000

    /// How long a client waits here for the end of its last transaction before it is told
    /// CONCURRENT_TRANSACTIONS, and asks again by itself.
    static let transactionPatienceNanoseconds: UInt64 = 500_000_000

    /// Who may wait so at a time; others are told at once.
    public static let consultationsDelayedMax = 100_000

    /// Producers of one coordinator of whose connections it knows.
    static let endingProducersMax = 100_000

    /// Bytes of batches that wait until their transaction knows of the partition; beyond, producers are
    /// told to try again.
    public static let gateBytesMax = 256 << 20

    /// Bytes of batches that wait until their records have been looked at; beyond, producers are told to try
    /// again.
    static let inspectedBytesMax = 256 << 20

    /// How long another node's answer about a transaction is waited for.
    static let questionNanoseconds: UInt64 = 2_000_000_000

    /// What other nodes are asked at a time.
    public static let questionsMax = 100_000

    /// After what time those hear of a decision again whom it did not reach.
    static let markerRepetitionNanoseconds: UInt64 = 100_000_000

    /// Producer IDs of one coordinator's share.
    static let producersPerCoordinator: Int64 = 1 << 40

    /// Producers that are idempotent only have IDs from here on.
    static let idempotentProducersFirst: Int64 = 1 << 61

    /// How long a client may wait for partitions to be led by others.
    static let electionNanosecondsMax: UInt64 = 10_000_000_000

    /// Bytes of a request before its client has logged in, where that is demanded.
    static let strangerRequestBytesMax = 64 * 1024

    /// How long a client may take to log in, where that is demanded.
    static let loginNanosecondsMax: UInt64 = 30_000_000_000

    /// Logins for one user from one address that may fail within a second; more are not
    /// looked at, and their connections closed.
    public static let failedLoginsPerSecond = 5

    /// Users and addresses whose failed logins are counted within a second.
    static let failedLoginsRemembered = 100_000

    /// How long a client waits to hear that its login failed: Kafka's
    /// `connection.failed.authentication.delay.ms`.
    static let failedLoginNanoseconds: UInt64 = 100_000_000

    /// Users that one request names to be changed.
    static let usersAlteredAtOnceMax = 1_000

    /// How long those wait who ask for brokers or coordinators before there are any.
    static let patienceNanoseconds: UInt64 = 10_000_000_000

    /// So many questions wait, and those for coordinators with so many keys; others are answered at once.
    ///
    /// Each that waits is looked at with every tick.
    static let earlyQuestionsMax = 10_000
    static let coordinatorsAwaitedMax = 10
}
