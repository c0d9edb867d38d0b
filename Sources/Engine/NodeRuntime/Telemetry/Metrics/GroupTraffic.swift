/// The traffic of one partition or keyspace; it has no heap storage, so copying many is cheap.
public struct GroupTraffic: Sendable, Equatable {
    /// The upper bounds of the latency buckets, in nanoseconds; one more bucket holds the rest.
    private static let bounds: [UInt64] = [1, 5, 25, 100, 250, 1_000, 5_000].map { $0 * 1_000_000 }

    /// Read requests of a keyspace.
    public var reads: UInt64 = 0

    /// Write requests of a keyspace, or records appended to a partition.
    public var writes: UInt64 = 0
    public var bytesIn: UInt64 = 0
    public var bytesOut: UInt64 = 0
    public var errors: UInt64 = 0

    private var latencyCounts = SIMD8<UInt64>()
    private var latencySum: UInt64 = 0

    public init() {}

    /// The requests whose latency was observed; for a partition, the appended batches.
    public var timedRequests: UInt64 { latencyCounts.wrappedSum() }

    /// Nil until the first observation.
    public var latency: Histogram? {
        guard latencyCounts != SIMD8() else { return nil }
        let counts = latencyCounts.indices.map { latencyCounts[$0] }
        return Histogram(.nanoseconds, bounds: Self.bounds, counts: counts, sum: latencySum)
    }

    public mutating func observe(nanoseconds: UInt64) {
        latencyCounts[Self.bounds.firstIndex { nanoseconds <= $0 } ?? Self.bounds.count] &+= 1
        latencySum &+= nanoseconds
    }

    public mutating func add(_ other: GroupTraffic) {
        reads &+= other.reads
        writes &+= other.writes
        bytesIn &+= other.bytesIn
        bytesOut &+= other.bytesOut
        errors &+= other.errors
        latencyCounts &+= other.latencyCounts
        latencySum &+= other.latencySum
    }

    /// The traffic since `earlier`; a counter that has been dropped meanwhile has none.
    public func since(_ earlier: GroupTraffic) -> GroupTraffic {
        var result = self
        result.reads -= min(reads, earlier.reads)
        result.writes -= min(writes, earlier.writes)
        result.bytesIn -= min(bytesIn, earlier.bytesIn)
        result.bytesOut -= min(bytesOut, earlier.bytesOut)
        result.errors -= min(errors, earlier.errors)
        result.latencyCounts &-= pointwiseMin(latencyCounts, earlier.latencyCounts)
        result.latencySum -= min(latencySum, earlier.latencySum)
        return result
    }
}
