/// A replica's timeouts and limits; all replicas of a group should use the same tick counts.
public struct RaftSettings: Sendable {
    /// The election timeout T, which must exceed `heartbeatTicks`, itself at least 1.
    ///
    /// An election starts after [T, 2T) ticks without a leader. A leader steps down after T ticks
    /// without a quorum.
    public var electionTicks = Limits.electionTicks

    public var heartbeatTicks = Limits.heartbeatTicks

    /// Whether a new commit index is sent immediately instead of with the next append or heartbeat.
    ///
    /// Disabling this halves the messages of a group whose followers serve no requests.
    public var tellsCommitsAtOnce = true

    /// The ticks without a request after which a leader may quiesce.
    public var quiesceTicks = Limits.quiesceTicks

    /// The maximum number of unacknowledged appends per follower.
    public var inflightAppendsMax = Limits.inflightAppendsMax
    public var inflightBytesMax = Limits.inflightBytesMax

    /// Bytes of entries in one append; a single entry may exceed it.
    public var appendBytesMax = Limits.appendBytesMax

    /// Bytes of entries proposed and not committed; a single entry may exceed it.
    public var uncommittedBytesMax = Limits.uncommittedBytesMax

    /// Bytes of entries in one `Ready.committed`; a single entry may exceed it.
    public var applyBytesMax = Limits.applyBytesMax

    /// The number of entries retained before a snapshot, so that lagging followers can catch up.
    public var catchUpEntries = Limits.catchUpEntries

    public var readsWaitingMax = Limits.readsWaitingMax

    public init() {}
}
