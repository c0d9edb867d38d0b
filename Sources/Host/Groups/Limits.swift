/// The shard's limits.
public enum Limits {
    /// Proposals of one group that wait for their outcome; beyond it clients are told to slow down.
    public static let proposalsInFlightMax = 100_000

    /// Reads of one group that wait for a round; as many as proposals.
    public static let readsWaitingMax = 100_000

    /// Bytes of a command.
    ///
    /// An entry goes to followers in one frame, with some others: one that no frame can hold would keep
    /// the nodes from saying anything else to each other.
    public static let commandBytesMax = 48 << 20

    /// Proposals held back while no leader is known; an election should not cost more memory.
    public static let proposalsHeldBackMax = 10_000

    /// Bytes of the proposals held back; a single one may exceed it.
    public static let bytesHeldBackMax = 64 << 20

    /// Bytes of a batch of records whose checksum is put together from the batch's own: to look at fewer
    /// takes no longer.
    static let knownChecksumBytesMin = 4 << 10

    /// Bytes that gather for the journal while an append is under way; beyond it a leader takes no
    /// more, as its followers may commit without its disk.
    static let gatheredBytesMax = 64 << 20

    /// A batch of the journal takes entries that are written a second time up to this length: less than
    /// what makes producers wait, more than a follower has under way.
    static let carriedBytesMax = 24 << 20

    /// Files of a journal, 1 GiB, beyond which snapshots are taken though none is due: thousands of
    /// groups may fill a disk together before one of them has logged enough by itself.
    static let journalFilesUnreleasedMax = 16

    /// Bytes that wait for a node's disk, or of a partition for the disks of a majority, beyond which nobody
    /// is answered before they are there: some 10 ms of a fast disk's work.
    public static let unsyncedBytesMax = 4 << 20

    /// Writes that wait for the append under way, beyond which their messages are dropped; far more
    /// than come during a sync.
    static let receiptsGatheredMax = 100_000

    /// Who may wait for one change of leader.
    public static let transferWaitersMax = 64

    /// URLs of one kind that a node has.
    public static let urlsPerNodeMax = 64

    /// Ticks in a row that came a whole tick late, or later, after which a node may get too little time
    /// to lead: some 400 ms.
    static let lateTicksMax = 4

    /// Election timeouts without a leader after which a damaged group is said to stand still.
    static let electionsUntilHalted = 4

    /// Ticks between two looks at whether a group's members are those that the cluster wants.
    static let ticksBetweenMemberChecks = 4

    /// Election timeouts without a heartbeat after which a node is reported as down: 3 seconds.
    static let electionTimeoutsUntilDown = 6

    /// A long election timeout delays that report by no more than itself and this: 2.5 seconds.
    static let ticksFromSilentToDownMax = 50

    /// What a request may take besides two election timeouts: 5 seconds, as in etcd.
    static let requestWorkTicks = 100

    /// The longest that a stopping node tries to hand over its leaderships: 10 seconds, well within
    /// the grace periods of Kubernetes and systemd.
    static let handoverTicksMax = 200

    /// The shortest: 1 second.
    static let handoverTicksMin = 20

    /// Ticks between two checks and reports of in-sync replicas: 1 second.
    static let ticksBetweenLagChecks = 20

    /// Ticks that a live follower may lack a committed entry and still be in sync: 10 seconds.
    static let replicaLagTicksMax = 200

    /// Reports from a leader that may be lost in a row before its last one is no longer believed.
    static let reportsMissedMax = 3

    /// Ticks between two looks at whether others should lead what is led here.
    static let ticksBetweenReturns: UInt64 = 40

    /// In how many ticks a node has on its disk what the others have, if it is to lead: 200 ms.
    static let ticksToKeepUp: UInt64 = 4

    /// Ticks after which a node that was slower than the others leads again, if it is asked to: some
    /// 2 seconds, as a slow disk is slow with each append.
    static let ticksUntilRecovered = 40

    /// Ticks that a node is up before leaderships go back to it: some 5 seconds.
    static let ticksUntilSteady = 100

    /// Read rounds that a follower has asked its leader for and not heard of.
    public static let readRoundsInFlightMax = 4

    /// Read rounds that a leader has open for all nodes; each node has a few.
    static let readRoundsMax = 1_024

    /// Bytes of a snapshot in one frame: large enough to stream, small beside the frame limit.
    public static let snapshotChunkBytes = 256 * 1024

    /// Partitions that are sent to one node at a time, and as many to its learners: each costs it some syncs,
    /// for which its own flushes wait.
    static let partitionsSentTogetherMax = 8

    /// Snapshots on their way to followers whose segments are remembered, some 40 KiB each; of others they
    /// are read again for each chunk.
    static let parcelsMax = 1_024

    /// Bytes of snapshots that a node sends in a second: half of what 1 Gbit/s carries, so that whoever
    /// catches up leaves the other half to those who vote.
    public static let snapshotBytesPerSecond = 64 << 20

    /// Bytes of cold data that are read again in a second: a thousandth of what a disk can do, and 64 GiB
    /// in five hours.
    public static let scrubBytesPerSecond = 4 << 20

    /// Records of a keyspace taken at once for a snapshot.
    public static let snapshotRecordsPerChunk = 512

    /// Bytes of keys and values after which a chunk ends; with the last value it may be longer.
    static let snapshotChunkBytesWanted = 1 << 20

    /// Bytes of a saved keyspace that are read at once to check it.
    static let fileBytesReadAtOnce = 1 << 20

    /// Leases of one chunk of a snapshot file, 24 bytes each.
    static let snapshotLeasesPerChunk = 32_768

    /// Records that a node keeps in memory, over all partitions.
    ///
    /// The tails that consumers are reading, and what is not in segments yet; all others are on disk
    /// only.
    public static let recordMemoryBytes = 128 << 20

    /// The least that a node may be given: some batches, of which each partition keeps its last.
    public static let recordMemoryBytesMin = 8 << 20

    /// The most: more than any machine has, and little enough that its multiples do not overflow.
    public static let recordMemoryBytesMax = 1 << 50

    /// More than so many times that, and producers are told to try again later.
    static let recordMemoryExcess = 2

    /// From so many partitions with records in memory on, their flushes are short: by default a megabyte.
    static let recordHoldersMany = 128

    /// A flush of less may go without a snapshot; beside more, that costs little.
    static let shortFlushBytes = 1 << 20

    /// Ten seconds after the last that did, the snapshots are taken.
    static let ticksUntilOwedSnapshots = 200

    /// What partitions keep in their snapshots rather than in segments may be one part in so many of it.
    static let recordRestsShare = 8

    /// How often a segment that a disk fails to read is read again, a second later each time, before it
    /// is taken for damaged.
    static let failedReadsRepeatedMax = 3

    /// Partitions that are saved at once, each with two files open meanwhile; or dropped.
    static let snapshotsSavedTogetherMax = 128

    /// Records of these, after which no further one joins them: the memory of all is free only when the
    /// last is written.
    static let recordBytesSavedTogether = 32 << 20

    /// Ticks until a partition is compacted again whose disk had no space for it, or was damaged: a
    /// minute, as it would fill the disk each time.
    static let ticksUntilCompactionRetry = 1_200

    /// What an entry costs in memory beside its payload.
    static let entryOverheadBytes = 96

    /// A snapshot is taken once this part (one in so many) of the last one's size was logged since: of
    /// a state that grows, some five times its size is written in all.
    static let snapshotStateShare = 4

    /// The latest group time that is believed, in milliseconds: sums with it cannot overflow, and it
    /// is 285,000 years.
    static let groupTimeMax: Int64 = 1 << 53

    /// Ticks between two looks at how many revisions a keyspace has, if it is to keep a number of them:
    /// 5 seconds.
    static let ticksBetweenRevisionCounts = 100

    /// Changes that a tick sweeps after a compaction: some milliseconds of work at most.
    static let changesSweptPerTick = 500

    /// Leases revoked by one command, so that an entry stays small.
    public static let leasesExpiredPerCommandMax = 1_000

    /// Keys that go with the leases of one command, which is applied at once: some milliseconds.
    ///
    /// A single lease may have more.
    static let keysExpiredPerCommandMax = 2_000

    /// Greetings within an election timeout of a node whose groups all rest: four may be lost or late
    /// before it is taken for silent.
    static let greetingsPerTimeoutAtRest = 5

    /// The most ticks between two such greetings, so that a peer with a shorter election timeout
    /// does not take this node for silent.
    static let greetingTicksAtRestMax = 2

    /// Ticks between two announcements of a group's leader to nodes that hold no replica of it; they
    /// are repeated because a frame may be lost.
    static let ticksBetweenLeaderAnnouncements = 50

    /// Unknown producers that are expected to send a batch again; with more, all are refused once more.
    static let refusedBeginningsMax = 100_000

    /// For how long: a minute, far more than clients wait between two tries.
    static let refusedBeginningTicks = 1_200

    /// The last entries of a log, among which a new producer's first batch is looked for; if it is further
    /// back, its second is sent again.
    static let entriesSearchedForProducerMax = 256
}
