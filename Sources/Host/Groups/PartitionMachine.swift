internal import Bytes
internal import Model
public import Segments
public import Streams

/// A partition as this node has it.
public struct PartitionReplica: Sendable {
    public var partition: Partition

    /// Where on this node's disk the records lie that memory may not have.
    public var segments: SegmentManifest

    /// Whether whoever writes its snapshot is to write a piece of its segments anew.
    public var isBeingCompacted = false

    /// Whether somebody is likely to read on this node what goes to its segments.
    var isWorthCaching = true

    /// Whether records that are too few for a segment may stay in its snapshot, and so in memory.
    var keepsRest = true

    var rollPolicy = RollPolicy()

    /// Whether all of its records go to segments.
    var isWrittenWhole: Bool { isBeingCompacted || !keepsRest }

    public init(
        _ partition: Partition = Partition(),
        segments: SegmentManifest = SegmentManifest()
    ) {
        self.partition = partition
        self.segments = segments
    }
}

/// A partition's state on this node.
final class PartitionMachine {
    var partition: Partition

    /// What a durable snapshot says of the segments; readers go by it.
    private(set) var segments: SegmentManifest

    /// Whether its segments are being written anew, or wait for that.
    var isBeingCompacted = false
    var awaitsCompaction = false

    /// Whether its segments were read since its last snapshot was begun.
    var wasRead = false
    private var isWorthCaching = true
    private var keepsRest = true

    /// What the shard counts it for.
    var countedBytes = 0

    /// How its leader knows what will become of commands that are not committed yet; nil if nobody asks.
    var forecast: PartitionForecast?

    /// Whether something was applied since those who wait for records were last told.
    var hasNews = false

    var retention: PartitionRetention

    init(_ replica: PartitionReplica) {
        partition = replica.partition
        segments = replica.segments
        retention = PartitionRetention(replica.partition)
        partition.forgetCompacted(before: segments.compaction.end)
    }

    var replica: PartitionReplica {
        var replica = PartitionReplica(partition, segments: segments)
        replica.isBeingCompacted = isBeingCompacted
        replica.isWorthCaching = isWorthCaching
        replica.keepsRest = keepsRest
        replica.rollPolicy = retention.rollPolicy
        return replica
    }

    /// Its snapshot is about to be taken.
    ///
    /// Consumers read from the leader, but for those who ask a replica near by; compactions read
    /// everywhere. The copies that nobody reads are two of three, and would push the others out of the
    /// system's cache.
    func prepareSnapshot(asLeader isLeader: Bool, keepingRest keepsRest: Bool) {
        partition.prepareRelease()
        self.keepsRest = keepsRest
        isWorthCaching = isLeader || wasRead || segments.compaction.end > .zero
        wasRead = false
    }

    /// Applies a committed command; nil if it does not decode, on every node alike.
    func apply(
        _ kind: CommandKind,
        _ body: ByteSlice,
        in term: Term,
        at time: GroupTime
    ) -> Result<PartitionResponse, PartitionRefusal>? {
        guard let result = partition.apply(kind, body, in: term, at: time) else { return nil }
        if case .success(.appended(let appended)) = result { retention.note(appended) }
        hasNews = true
        return result
    }

    #if MARTLET_MUTANTS
    func plant(_ mutant: PartitionMutant?, _ ofCompaction: CompactionMutant?) {
        partition.mutant = mutant
        partition.compactionMutant = ofCompaction
    }
    #endif

    func replace(_ replica: PartitionReplica) {
        #if MARTLET_MUTANTS
        let (mutant, ofCompaction) = (partition.mutant, partition.compactionMutant)
        defer { plant(mutant, ofCompaction) }
        #endif
        partition = replica.partition
        retention = PartitionRetention(partition, rollPolicy: retention.rollPolicy)
        accept(replica.segments)
        hasNews = true
    }

    /// A snapshot is durable that speaks of these segments.
    func accept(_ segments: SegmentManifest) {
        self.segments = segments
        partition.forgetCompacted(before: segments.compaction.end)
    }

    /// Whether the log says that the segments are to be compacted further than they are.
    var isToBeCompacted: Bool { partition.compaction != segments.compaction }
}
