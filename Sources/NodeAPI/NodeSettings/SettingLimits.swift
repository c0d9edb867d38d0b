internal import MartletGroups

/// The defaults and allowed ranges of numeric settings.
public enum SettingLimits {
    public static let txnOperationsDefault = 128

    /// A transaction is applied in one step, during which the node serves nothing else.
    public static let txnOperations = 1...131_072

    public static let requestBytesDefault = 1_572_864

    /// A request must fit in one command (48 MiB), peer frame and snapshot chunk (64 MiB each).
    public static let requestBytes = 256...(32 << 20)

    /// The engine rounds both timings to its 50 ms tick, and logs the result.
    public static let heartbeatMilliseconds = 10...10_000

    /// The upper bound is etcd's.
    public static let electionMilliseconds = 50...50_000

    /// The election timeout must span this many heartbeats, as in etcd.
    public static let heartbeatsPerElectionMin = 5

    public static let heartbeatMillisecondsDefault = 50
    public static let electionMillisecondsDefault = 500

    /// The upper bound is the most that a data directory can record.
    public static let shards = 1...32

    /// The keyspace quota, as in etcd.
    public static let quotaBytesDefault = 2 << 30

    /// A node needs about a quarter of the minimum when idle; the maximum is more than any machine has.
    public static let memoryBytes = MemoryPools.totalBytesMin...(1 << 50)

    public static let valueCacheBytes = (1 << 10)...(1 << 50)

    public static let cacheMemoryBytes = (1 << 20)...(1 << 50)

    /// Under load, records take up to this many times their budget.
    static let recordMemoryOverhead = 3

    public static let slowRequestNanosecondsDefault: UInt64 = 500_000_000

    /// A traced request costs some microseconds, so the default bounds tracing to a few percent of a core.
    public static let tracedRequestsPerSecondDefault = 1_000
    public static let tracedRequestsPerSecond = 1...1_000_000

    /// Larger than any disk, and small enough that sums with it cannot overflow.
    public static let diskReserveBytes = 0...(1 << 60)
}
