public import MartletModel
public import MartletRaftCore

/// The state of one replica's snapshots.
public struct SnapshotState {
    /// The entries applied since the last snapshot began.
    public internal(set) var entriesSince = 0

    /// The bytes applied since the last snapshot or flush began.
    public internal(set) var bytesSince = 0

    /// `bytesSince` with the overhead of its entries: the memory that the next save can free.
    public internal(set) var unsavedLogBytes = 0

    /// The index of the last durable snapshot.
    ///
    /// Raft's snapshot index is ahead of it after a flush.
    public internal(set) var savedIndex = LogIndex.zero

    /// `SnapshotScheduler.appliedBytes` when the last snapshot began.
    ///
    /// It is nil if that snapshot failed, came from the leader or predates this start. A bulk machine's
    /// files are known to agree with its snapshot only when it is not nil.
    public internal(set) var savedAt: Int?

    /// The size of the last snapshot file, or zero.
    public internal(set) var lastBytes = 0

    /// The snapshot or flush that is being written.
    public internal(set) var saving: (metadata: SnapshotMetadata, kind: SaveKind)?

    /// After a failure, optional snapshots wait until this tick.
    public internal(set) var retryAt = Tick.zero

    /// Whether the last snapshot or flush to end has failed.
    public internal(set) var hasFailed = false

    /// The memory that the save in progress will free, and the tick from which that save is overdue.
    var savingLog = (bytes: 0, overdueAt: Tick.zero)

    /// What `LogThrottle` has charged for the log, and the `unfreedLogBytes` from which it derived that.
    var heldLogBytes = 0
    var countedLogBytes = 0

    /// The peer that was asked for a snapshot because the entry after `applied` cannot be applied here.
    var bypass: (source: NodeID, applied: LogIndex)?

    var isSnapshotRequested = false
    var isFlushRequested = false
    var outgoing: [OutgoingSnapshot] = []
    var incoming: IncomingSnapshot?
    var catchingUp: [CatchingUpFollower] = []

    public var isSaving: Bool { saving != nil }

    public var isReceiving: Bool { incoming != nil }

    /// Whether a chunk that has arrived is being written.
    public var isWriting: Bool { incoming?.isWriting == true }

    /// Whether a follower needs a snapshot, even if its transfer is queued or paused.
    public var hasOutgoing: Bool { !outgoing.isEmpty }

    /// The bytes of a snapshot that a follower has received; nil if it is not being sent one.
    public func sentBytes(to target: ReplicaID) -> UInt64? {
        outgoing.first { $0.target == target }?.received
    }

    /// Whether a transfer is reading this replica's files.
    public var isStreaming: Bool { outgoing.contains(where: \.isStreaming) }

    /// Whether the next snapshot must wait for a transfer, whose snapshot file it would replace.
    ///
    /// Sending the other files may take hours, so a snapshot that memory or the journal needs goes ahead.
    /// One that is merely due waits for pinned files, since it discards entries that the follower needs next.
    var isFileInUse: Bool {
        let isNeeded = isSnapshotRequested || isFlushRequested
        return outgoing.contains {
            $0.isStreaming && ($0.received < $0.fileEnd || $0.pin != nil && !isNeeded)
        }
    }

    /// Whether the last save has failed, or the current one is overdue.
    func isFailing(at now: Tick) -> Bool { hasFailed || isOverdue(at: now) }

    /// The memory of the entries that no save is about to free.
    func unfreedLogBytes(at now: Tick) -> Int {
        unsavedLogBytes + (isOverdue(at: now) ? savingLog.bytes : 0)
    }

    private func isOverdue(at now: Tick) -> Bool { isSaving && now >= savingLog.overdueAt }

    var isIdle: Bool { !isSaving && outgoing.isEmpty && incoming == nil && catchingUp.isEmpty }
}

/// A follower that has installed a snapshot, and needs the entries that were appended during the transfer.
///
/// The leader's next snapshot waits while the follower gains on it. That snapshot would discard those
/// entries, so under steady writes one transfer would follow another.
struct CatchingUpFollower {
    let target: ReplicaID

    /// The fewest applied entries that the follower has lacked, and when.
    var lag: UInt64
    var lastProgress: Tick
}

/// A snapshot in transfer to a follower, one chunk at a time.
struct OutgoingSnapshot {
    enum Stage {
        /// A bulk snapshot waits for its turn; its index is chosen when it starts.
        case queued

        /// A chunk is being read from disk.
        case reading

        /// The chunk at this offset waits for the throttle.
        case throttled(offset: UInt64)

        /// A chunk was sent, and the follower has not reported its progress.
        case sent

        /// The follower rejected the snapshot or it was unreadable. Raft retries once it has stalled.
        case paused
    }

    var stage = Stage.reading
    var target: ReplicaID
    var metadata: SnapshotMetadata
    var term: Term
    var lastProgress: Tick

    /// Identifies a bulk snapshot in the sender's queue.
    var ticket: UInt64?

    /// The bytes that the follower has.
    var received: UInt64 = 0

    /// The offset at which the snapshot file ends and the machine's other files begin.
    var fileEnd = UInt64.max

    /// See `FileBackedStateMachine.pinFiles`.
    var pin: (any Sendable)?

    var isStreaming: Bool {
        switch stage {
        case .reading, .throttled, .sent: true
        case .queued, .paused: false
        }
    }
}

/// A snapshot in transfer from the leader.
struct IncomingSnapshot {
    var metadata: SnapshotMetadata
    var leader: ReplicaID
    var term: Term
    var received: UInt64
    var lastProgress: Tick

    /// Whether a chunk is being written; no other is accepted meanwhile.
    var isWriting: Bool

    /// The offset of a `FileBackedStateMachine`'s files, if any follow the snapshot.
    var fileEnd: UInt64?

    /// The state that is decoded beside the replica's own.
    var charge: PoolCharge?
}
