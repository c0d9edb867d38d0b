/// When keyspaces move their values to files, and how many of them stay in memory.
public struct ValueSettings: Sendable {
    /// The size at which a keyspace starts to use value files; `.max` for never.
    public var filesFromBytes = 1 << 20

    /// Values of up to this size stay in the index.
    public var inlineBytesMax = 128

    /// A command that compares or deletes more keys of ranges is applied off the shard.
    public var keysMax = 4_096

    /// The bytes of values that all keyspaces of the node keep in memory.
    public var cacheBytes = 256 << 20

    /// Writes are rejected once the values in memory exceed the cache by this much, until flushes catch up.
    public var excessBytesMax = 256 << 20

    /// A full cache flushes only keyspaces with at least this many bytes that are in no file.
    ///
    /// It must not be less than the smallest flush that writes a file.
    public var unflushedBytesMin = 512 << 10

    /// How long a reader that makes no progress keeps files that were replaced: 10 minutes.
    public var pinTicksMax = 12_000

    public init() {}
}
