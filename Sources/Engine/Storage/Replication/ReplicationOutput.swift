public import MartletModel
public import MartletRaftCore

/// Collects the engine's effects, which the shard's driver carries out after the turn.
///
/// No method may call back into the engine.
public protocol ReplicationOutput: AnyObject {
    func send(_ frame: OutgoingFrame)

    /// Jobs must run in order. The engine has at most one append outstanding.
    func submit(_ job: JournalJob)

    /// Requests must run in order.
    func submit(_ request: GroupSnapshotRequest)

    func complete(_ waiter: Waiter, with outcome: ReplicationOutcome)
    func report(_ event: ShardEvent)
}

/// The outcome of a request that no state machine answers.
public enum ReplicationOutcome: Sendable, Equatable {
    /// A linearizable read may now be served from the local replica.
    case readable

    case leadershipTransferred
    case refused(Refusal)
}

public struct OutgoingFrame: Sendable {
    public var target: NodeID
    public var bytes: ByteSlices
}

/// Work for the journal's thread.
public enum JournalJob: Sendable {
    /// Writes and syncs a batch.
    case append(JournalBatch)

    /// Releases the group's entries up to the index, which a snapshot on disk covers.
    case release(GroupID, upTo: LogIndex)

    /// Records that these groups have left the disk.
    case drop([DroppedGroup])

    /// Lists the files that are no longer written, for the scrubber.
    case listColdFiles

    /// Deletes the released files from before the last such job that `isFirst`, which starts a new one.
    case erase(isFirst: Bool)
}

/// Work on snapshot files.
public enum GroupSnapshotRequest: Sendable {
    case save(GroupID, SnapshotMetadata, any MachineSnapshot)

    /// Reads a chunk of the newest snapshot for `target`.
    case read(GroupID, SnapshotMetadata, offset: UInt64, target: ReplicaID)

    /// Writes a chunk from the leader. The last one completes, syncs and loads the snapshot.
    case receive(GroupID, SnapshotChunkRange, bytes: ByteSlice)
}

/// The position of a chunk in a snapshot transfer.
public struct SnapshotChunkRange: Sendable {
    public var metadata: SnapshotMetadata
    public var offset: UInt64
    public var totalBytes: UInt64

    public init(metadata: SnapshotMetadata, offset: UInt64, totalBytes: UInt64) {
        self.metadata = metadata
        self.offset = offset
        self.totalBytes = totalBytes
    }
}
