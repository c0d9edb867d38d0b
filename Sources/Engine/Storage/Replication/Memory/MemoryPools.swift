/// Divides a node's memory into pools, which together stay below it (docs/design/budgets.md).
///
/// Only admission and eviction depend on the pools, never replicated state. They read no clock and measure
/// nothing: the node calls ``rebalance(residentBytes:)`` with its resident size.
public struct MemoryPools: Sendable {
    /// A pool's terms, in sixteenths of the memory.
    private struct Terms {
        let share: Int

        /// The node's occupancy up to which the pool may exceed its share, and may grow at all.
        let occupancy: (borrowing: Int, growing: Int)?
    }

    /// The memory that one replica of a partition, a coordinator or an empty keyspace is counted for.
    public static let replicaBytes = 8 << 10

    /// The least memory that a node plans with.
    public static let totalBytesMin = 128 << 20

    /// The occupancy, in sixteenths, above which caches must shrink.
    private static let shortSixteenths = 13

    /// What may arrive between two measurements, however small the node is.
    private static let marginBytesMin = 16 << 20

    public let totalBytes: Int

    /// Keys, replicas, coordinators, partitions' state and metadata.
    public let state = MemoryPool(name: "state")

    /// Recent records, logs, and writes on their way into a log or out of it.
    public let unflushed = MemoryPool(name: "unflushed")
    public let caches = MemoryPool(name: "caches")

    /// What clients have sent in part, have not read yet, or keep open.
    ///
    /// A use leaves as much free as it holds, so that a flood on one port closes no connection on another.
    public let connections = MemoryPool(name: "connections", leavesRoom: true)

    /// The working memory of requests in progress.
    public let requests = MemoryPool(name: "requests")

    /// Pools that limit nothing.
    public init() { totalBytes = .max }

    public init(totalBytes: Int) {
        self.totalBytes = totalBytes
        rebalance(residentBytes: 0)
    }

    public var all: [MemoryPool] { terms.map(\.pool) }

    /// The most that one piece of large work may hold: a query, a backup, or a batch and its copy.
    public var largeWorkBytes: Int { Self.largeWorkBytes(ofTotal: totalBytes) }

    /// A quarter, which is free even beside a full pool for state.
    public static func largeWorkBytes(ofTotal totalBytes: Int) -> Int { totalBytes / 4 }

    /// The batches of one Produce request that even a full node can buffer.
    ///
    /// A port has an eighth of the memory and leaves half of that free. So does a tenant, if it `isDivided`.
    public static func produceBytesMax(ofTotal totalBytes: Int, isDivided: Bool) -> Int {
        totalBytes / (isDivided ? 32 : 16)
    }

    /// Whether so little is free that the allocator should return what it can.
    public func isShort(residentBytes: Int) -> Bool {
        residentBytes + extraMarginBytes > totalBytes / 16 * Self.shortSixteenths
    }

    /// Lets each pool borrow what is free, or takes the shortfall from it, caches first.
    ///
    /// The resident size covers what no pool counts, and the pools cover what is reserved but not allocated yet.
    public func rebalance(residentBytes: Int) {
        let sixteenth = totalBytes / 16
        let occupied = max(residentBytes, all.reduce(0) { $0 + $1.usedBytes }) + extraMarginBytes
        for (pool, terms) in terms {
            var limit = terms.share * sixteenth
            if let (borrowing, growing) = terms.occupancy {
                let others = occupied - pool.usedBytes
                limit = min(
                    max(limit, borrowing * sixteenth - others),
                    growing * sixteenth - others
                )
            }
            pool.setLimit(max(0, limit))
        }
    }

    private var extraMarginBytes: Int { max(0, Self.marginBytesMin - totalBytes / 16) }

    /// The last sixteenth absorbs what arrives between two measurements.
    ///
    /// State cannot be evicted, so it neither borrows nor yields, and a rejection does not depend on the load.
    private var terms: [(pool: MemoryPool, terms: Terms)] {
        [
            (state, Terms(share: 7, occupancy: nil)),
            (unflushed, Terms(share: 3, occupancy: (14, 15))),
            (caches, Terms(share: 2, occupancy: (11, Self.shortSixteenths))),
            (connections, Terms(share: 2, occupancy: (14, 15))),
            (requests, Terms(share: 1, occupancy: (14, 15))),
        ]
    }
}
