internal import Synchronization

/// The memory that the values of keyspaces with files take, beyond those that are part of the index.
struct ValueFootprint: Sendable, Equatable {
    var cachedBytes = 0

    /// The part that is in memory because it was written, not because it was read from a file.
    var writtenBytes = 0

    /// An estimate of the part that no durable snapshot covers, and that cannot be evicted yet.
    var unflushedBytes = 0

    mutating func replace(_ old: ValueFootprint, with new: ValueFootprint) {
        cachedBytes += new.cachedBytes - old.cachedBytes
        writtenBytes += new.writtenBytes - old.writtenBytes
        unflushedBytes += new.unflushedBytes - old.unflushedBytes
    }
}

/// Adds up the values in the memory of all shards of a node.
public final class ValueLedger: Sendable {
    private let total = Mutex(ValueFootprint())
    let responses = ReservedBytes()

    public init() {}

    /// Replaces one shard's part, and returns the node's total.
    func replace(_ old: ValueFootprint, with new: ValueFootprint) -> ValueFootprint {
        total.withLock {
            $0.replace(old, with: new)
            return $0
        }
    }
}

/// One shard's use of the value cache; the counters begin at the start.
public struct ValueUsage: Sendable, Equatable {
    public var cachedBytes = 0
    public var unflushedBytes = 0

    /// The values that were read from files, and the attempts that failed.
    public var reads: UInt64 = 0
    public var failedReads: UInt64 = 0
    public var evictedBytes: UInt64 = 0

    /// The commands that were applied off the shard.
    public var offloadedCommands: UInt64 = 0

    /// The commands that waited for a flush.
    public var throttledCommands: UInt64 = 0

    public init() {}
}
