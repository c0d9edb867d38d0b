public import MartletModel
public import MartletStorage
public import MartletStreams

/// A partition's state as a value, for snapshots and flushes.
public struct PartitionReplica: MachineSnapshot {
    public var partition: Partition

    /// The segments on this node's disk, which hold the records that memory may not have.
    public var segments: SegmentManifest

    /// Whether the next snapshot also compacts a part of the segments.
    public var isBeingCompacted = false

    /// The segment that the next snapshot rewrites, if any.
    public var repair: SegmentRepair?

    /// The segments that recovery found with a wrong header or length, or without a file.
    public var flawed: [SegmentState] = []

    /// Whether the records that are flushed are likely to be read on this node.
    public var isWorthCaching = true

    /// Whether records that are too few for a segment may stay in the snapshot, and so in memory.
    public var keepsRest = true

    public var rollPolicy = RollPolicy()

    /// Where the journal has the large batches; nil if segments may not refer to it.
    public var origins: BatchOrigins?

    /// Whether all records go to segments.
    public var isWrittenWhole: Bool { isBeingCompacted || repair != nil || !keepsRest }

    public init(_ partition: Partition = Partition(), segments: SegmentManifest = SegmentManifest())
    {
        self.partition = partition
        self.segments = segments
    }

    /// Applies a committed command during recovery, before the partition is opened.
    public mutating func replay(_ header: CommandHeader, _ body: ByteSlice, in term: Term) {
        _ = partition.apply(header.kind, body, in: term, at: header.time)
    }
}
