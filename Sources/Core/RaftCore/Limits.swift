/// The defaults for `RaftSettings`, and fixed bounds on one replica's memory and arithmetic.
enum Limits {
    /// The highest valid term.
    ///
    /// It prevents a faulty peer from making the next election overflow. Reaching it would take
    /// four billion elections per second for thirty years.
    static let termMax: UInt64 = 1 << 62

    /// The highest valid log index, which likewise prevents overflow.
    static let indexMax: UInt64 = 1 << 62

    /// The highest valid read round number.
    static let readRoundMax: UInt64 = 1 << 62

    /// Ten heartbeats may be lost before an election (Raft §5.6: election timeout ≫ round trip).
    static let electionTicks = 10

    static let heartbeatTicks = 1

    /// Groups quiesce immediately, because each tick costs four messages and waking costs none.
    static let quiesceTicks = 0

    /// Unacknowledged appends per follower, far more than one round trip needs at one per `Ready`.
    static let inflightAppendsMax = 256

    /// Unacknowledged bytes per follower: 13 ms at 10 Gbit/s, and the most a dead connection
    /// retains.
    static let inflightBytesMax = 16 << 20

    /// The bytes of entries in one append.
    ///
    /// This is large enough for throughput but does not delay a heartbeat on the same connection.
    /// It also lets a large entry fill much of its message, so that the receiver need not copy it.
    static let appendBytesMax = 256 << 10

    /// The uncommitted bytes above which proposals are rejected, bounding a leader without a
    /// quorum.
    static let uncommittedBytesMax = 64 << 20

    /// The committed bytes in one `Ready`, so that a backlog does not starve the shard's other
    /// groups.
    static let applyBytesMax = 4 << 20

    /// The entries retained before a snapshot for lagging followers (etcd's
    /// `SnapshotCatchUpEntries`).
    static let catchUpEntries = 5_000

    /// The reads that may wait for a round, at about ten bytes each.
    static let readsWaitingMax = 65_536

    /// The most concurrent read rounds; each costs a heartbeat per follower, so further reads wait.
    static let readRoundsMax = 16

    /// A learner is caught up when it lacks at most 1/n of the log (etcd's
    /// `readyPercentThreshold`).
    static let learnerLagShare: UInt64 = 10

    /// The bytes added to each payload's size, so that empty entries also count against limits.
    static let entryOverheadBytes = 48
}
