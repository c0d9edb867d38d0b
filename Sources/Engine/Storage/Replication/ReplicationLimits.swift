/// The engine's limits.
///
/// Durations assume the default tick of 50 ms.
public enum ReplicationLimits {
    /// Proposals of one group that wait for their outcome.
    public static let proposalsInFlightMax = 100_000

    /// Reads of one group that wait for a round.
    public static let readsWaitingMax = 100_000

    /// The size of a command.
    ///
    /// An entry must fit in one peer frame, with room for other items.
    public static let commandBytesMax = 48 << 20

    /// Proposals queued while no leader is known.
    public static let proposalsQueuedMax = 10_000

    /// The bytes of the proposals queued; a single one may exceed it.
    public static let queuedCommandBytesMax = 64 << 20

    /// Bytes queued for the journal beyond which a leader rejects proposals.
    ///
    /// Followers may commit without the leader's disk, so nothing else bounds the queue.
    public static let gatheredBytesMax = 64 << 20

    /// The size up to which a journal batch takes entries that are written a second time.
    ///
    /// It is less than what pauses producers, and more than a follower has in flight.
    static let carriedBytesMax = 24 << 20

    /// Writes queued for the journal beyond which their acknowledgements are dropped.
    static let receiptsGatheredMax = 100_000

    /// Requests that wait for one leadership transfer.
    public static let transferWaitersMax = 64

    /// Election timeouts without a leader after which a damaged replica is reported as halted.
    static let electionsUntilHalted = 4

    /// Election timeouts without a word from a leader after which a replica is cut off.
    static let electionsUntilCutOff = 3

    /// The same for a replica that has yet to catch up, while a majority of the voters is up.
    static let electionsUntilCutOffFromMajority = 15

    /// The most read indexes that a follower reaches before it counts as caught up.
    static let catchUpPassesMax = 4

    /// The longest that a stopping node tries to transfer its leaderships: 10 seconds.
    ///
    /// That is well within the grace periods of Kubernetes and systemd.
    static let handoverTicksMax = 200

    /// The shortest: 1 second.
    static let handoverTicksMin = 20

    /// How long a shard that was slow declines leadership after it has recovered: 2 seconds.
    static let ticksUntilRecovered = 40

    /// Read rounds that a follower has sent to its leader and that are unanswered.
    public static let readRoundsInFlightMax = 4

    /// Read rounds that a leader has open for all nodes.
    static let readRoundsMax = 1_024

    /// The bytes of a snapshot in one frame.
    public static let snapshotChunkBytes = 256 * 1024

    /// Bulk snapshots in transfer to one voter, and to one learner.
    ///
    /// Each costs the receiver some syncs.
    static let bulkTransfersPerNodeMax = 8

    /// The memory that an entry takes besides its payload.
    public static let entryOverheadBytes = 96

    /// A snapshot waits until the log has grown by the last one's size divided by this.
    ///
    /// A growing state is then written about five times in all.
    static let snapshotStateShare = 4

    /// The highest valid group time in milliseconds (285,000 years), so that sums cannot overflow.
    public static let groupTimeMax: Int64 = 1 << 53

    /// The nodes for which a shard keeps an outgoing frame.
    static let peersMax = 1_024
}
