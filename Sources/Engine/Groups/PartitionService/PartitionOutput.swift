public import MartletModel
public import MartletRaftCore
public import MartletStorage
public import MartletStreams

/// Collects the effects of a shard's partitions.
///
/// No method may call back into the shard.
public protocol PartitionOutput: AnyObject {
    func complete(_ waiter: Waiter, with outcome: StreamOutcome)

    /// The partition has new records or transaction markers for waiting fetches.
    func partitionDidAdvance(_ group: GroupID)

    /// Jobs must run in order with each other and with the engine's `SnapshotRequest`s.
    func submit(_ job: SegmentJob)

    /// Reads may run in any order.
    func submit(_ read: RecordRead)
}

/// The outcome of a request of the Kafka front.
public enum StreamOutcome: Sendable {
    case partition(Result<PartitionResponse, PartitionRefusal>)

    /// The result of a read from segments.
    case records(RecordsFound)

    /// A coordinator's command was applied.
    case coordinated

    /// As many replicas as `awaitReplication` asked for have synced the log.
    case replicated
}

/// Work on a partition's segment files.
public enum SegmentJob: Sendable {
    /// Writes the records to segments, without a snapshot.
    case flush(GroupID, SnapshotMetadata, PartitionReplica)

    /// Deletes the segments that the manifest does not name.
    case sweep(GroupID, SegmentManifest)

    /// Reads segments for a repair; the result goes to `RecordRepair.completed`.
    case examine(RepairRead)

    /// Frees the parts of released journal files that no segment refers to.
    case reclaim
}
