/// When keyspaces move their values to files, and how many of them stay in memory.
public struct ValueSettings: Sendable {
    /// The size at which a keyspace starts to use value files; `.max` for never.
    ///
    /// It shrinks as the memory for keys fills.
    public var filesFromBytes = 1 << 20

    /// Values of up to this size stay in the index.
    public var inlineBytesMax = 128

    /// A command that compares or deletes more keys of ranges is applied off the shard.
    public var keysMax = 4_096

    /// The bytes of values that all keyspaces of the node keep in memory.
    public var cacheBytes = 256 << 20

    /// The part of the cache for values that were written, and not read from a file since.
    public var writtenBytesMax = Int.max

    /// A keyspace flushes this many bytes of values at once, and a quarter as many after `flushDelayTicks`.
    public var flushBytes = 16 << 20

    /// 30 seconds, so that a keyspace with few writes takes few snapshots.
    public var flushDelayTicks = 600

    /// How long superseded values stay in memory after their flush, for watches that are behind: 1 second.
    public var supersededTicks = 20

    /// Busy keyspaces wait for a flush once unflushed values exceed the cache by this much.
    public var excessBytesMax = 64 << 20

    /// A replica whose apply is paused takes no more commands once this many committed bytes wait.
    public var backlogBytesMax = 64 << 20

    /// The evicted values that the response to a write may hold without a reservation.
    public var responseBytesMax = 256 << 20

    /// What larger responses may reserve on the node together; the default is the limit of a gRPC message.
    public var reservedBytesMax = Int(Int32.max)

    /// The evicted values that one sort keeps in memory.
    public var sortedBytesMax = 32 << 20

    /// The delay between a compaction and the snapshot that frees its disk space: 2 seconds.
    public var cleaningDelayTicks = 40

    /// A full cache flushes only keyspaces with at least this many bytes that are in no file.
    public var unflushedBytesMin = 256 << 10

    /// How long a reader that makes no progress keeps files that were replaced: 10 minutes.
    public var pinTicksMax = 12_000

    /// A clean stop empties the journal of a shard that has this much in keyspaces with files.
    public var checkpointBytesMin = 16 << 20

    /// The keyspaces that may keep `unflushedBytesMin` each, however small the budget is.
    private static let tailsMin = 16

    public init() {}

    /// The unflushed bytes from which a full cache flushes one of a shard's keyspaces.
    ///
    /// Keyspaces with far less than the average are spared, and so are small tails while they are few.
    public func flushedBytesMin(keyspaceCount: Int, unflushedBytes: Int, shardCount: Int) -> Int {
        let count = max(1, keyspaceCount)
        let tails = max(cacheBytes / 4 / shardCount, Self.tailsMin * unflushedBytesMin)
        return max(1, min(unflushedBytesMin, tails / count), unflushedBytes / count / 2)
    }
}
