public import MartletKeyspace
public import MartletModel
public import MartletStorage

/// What a turn of a shard wants done.
///
/// The driver may carry out the arrays in any order.
public struct ShardEffects {
    public var frames: [OutgoingFrame] = []

    /// Each must arrive once, and in order for each target.
    public var shardMessages: [(target: ShardID, message: ShardMessage)] = []

    /// These run in order on the journal's thread.
    public var journalJobs: [JournalJob] = []

    /// These run in order on another thread.
    public var snapshotJobs: [SnapshotJob] = []

    /// These run in any order.
    public var recordReads: [RecordRead] = []

    public var completions: [Completion] = []

    /// The completions for `Waiter.ofStreams`.
    public var streamCompletions: [Completion] = []

    /// Partitions with new records or transaction markers.
    public var advancedGroups: [GroupID] = []

    /// Notes from the fronts of other nodes; only the home shard has any.
    public var notes: [FrontMessage] = []
    public var watches: [WatchDelivery] = []
    public var events: [ShardEvent] = []

    /// Groups that have left this shard; fronts must end their streams for them.
    public var droppedGroups: [GroupID] = []

    public init() {}

    public var isEmpty: Bool {
        frames.isEmpty && shardMessages.isEmpty && journalJobs.isEmpty && snapshotJobs.isEmpty
            && recordReads.isEmpty && completions.isEmpty && streamCompletions.isEmpty
            && advancedGroups.isEmpty && notes.isEmpty && watches.isEmpty && events.isEmpty
            && droppedGroups.isEmpty
    }

    /// Empties the arrays and keeps their capacity.
    public mutating func removeAll() {
        frames.reset()
        shardMessages.reset()
        journalJobs.reset()
        snapshotJobs.reset()
        recordReads.reset()
        completions.reset()
        streamCompletions.reset()
        advancedGroups.reset()
        notes.reset()
        watches.reset()
        events.reset()
        droppedGroups.reset()
    }
}

/// A message from a front of another node, which the shard does not interpret.
public struct FrontMessage: Sendable {
    public var node: NodeID
    public var bytes: ByteSlice
}

extension Array {
    /// `removeAll` calls into the runtime even for an empty array, and most of a turn's arrays are empty.
    @inline(__always) fileprivate mutating func reset() {
        if !isEmpty { removeAll(keepingCapacity: true) }
    }
}
