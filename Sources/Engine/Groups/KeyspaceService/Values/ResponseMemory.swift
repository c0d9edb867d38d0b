internal import MartletStorage
internal import Synchronization

/// The memory for the evicted values of one keyspace's responses that are built whole.
public struct ResponseMemory {
    /// Holds its bytes until it is released, on any thread.
    public final class Reservation: Sendable {
        private let charge: PoolCharge
        private let totals: [ReservedBytes]

        fileprivate init(_ byteCount: Int, in totals: [ReservedBytes], of pool: MemoryPool) {
            charge = PoolCharge(byteCount, to: pool)
            self.totals = totals
            for total in totals { total.add(byteCount) }
        }

        deinit { for total in totals { total.add(-charge.byteCount) } }
    }

    /// Hundreds of responses may wait for their clients, so only small ones go uncounted.
    private static let smallBytesMax = 256 << 10

    private unowned let service: KeyspaceService
    private let reserved = ReservedBytes()

    init(_ service: KeyspaceService) { self.service = service }

    /// The largest response that needs no reservation; it can double before its command is applied.
    public var unreservedBytesMax: Int {
        min(Self.smallBytesMax, service.settings.values.responseBytesMax / 2)
    }

    /// The most that the node's responses can reserve.
    public var reservedBytesMax: Int { service.settings.values.reservedBytesMax }

    /// The most that a response can reserve however full the node is.
    public var assuredBytes: Int { service.engine.context.settings.pools.largeWorkBytes }

    /// Whether other responses hold memory, which they will release.
    public var isContended: Bool { service.host?.ledger.responses.count != 0 }

    /// The most that a revert may write, which is also what a watch may load for one revision.
    public var revisionBytesMax: Int { service.settings.values.responseBytesMax }

    /// The most that a response may load now; a command does not know which reservation is its own.
    public var loadedBytesMax: Int { service.settings.values.responseBytesMax + reserved.count }

    /// The cached values that the copies of a shard's paused responses may keep, however small the cache is.
    public var pinnedBytesMax: Int { 2 * max(service.settings.values.cacheBytes, 16 << 20) }

    /// Long reads of a larger keyspace bypass the cache of values, which they would otherwise flush.
    public var cachedScanBytesMax: Int { max(service.settings.values.cacheBytes / 2, 64 << 20) }

    /// Nil while the pool has no room, unless this is the only response and within the size of large work.
    public func reserve(_ byteCount: Int) -> Reservation? {
        guard let node = service.host?.ledger.responses else { return nil }
        let pools = service.engine.context.settings.pools
        let reservation = Reservation(byteCount, in: [reserved, node], of: pools.requests)
        let held = node.count
        let bytesMin = held == byteCount ? assuredBytes : MemoryPool.useBytesMin
        let limit = pools.requests.limit(upTo: reservedBytesMax, atLeast: bytesMin, held: held)
        return held <= limit ? reservation : nil
    }
}

/// The sum of a keyspace's or a node's reservations.
final class ReservedBytes: Sendable {
    private let total = Atomic(0)

    var count: Int { total.load(ordering: .relaxed) }

    fileprivate func add(_ byteCount: Int) { total.add(byteCount, ordering: .relaxed) }
}
