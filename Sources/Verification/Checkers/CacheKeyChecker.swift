/// Checks that no read of one cache key returns a value that had been overwritten or deleted.
///
/// Every written value must be unique; nil is a deletion or a miss. A value is stale if another was written
/// or read entirely between its write and the read. A write that may have been lost proves nothing.
public struct CacheKeyChecker {
    private struct Access {
        let value: String?
        let start: UInt64
        var end: UInt64
        var bypassesCache = false
    }

    public let key: String
    private let isVolatile: Bool
    private var writes = [Access(value: nil, start: 0, end: 0)]
    private var reads: [Access] = []
    private var losses: [ClosedRange<UInt64>] = []

    /// A volatile key may be missing at any time.
    public init(key: String, isVolatile: Bool) {
        self.key = key
        self.isVolatile = isVolatile
    }

    /// `end` is nil if the write may take effect at any time, or never.
    public mutating func recordWrite(_ value: String?, from start: UInt64, to end: UInt64?) {
        writes.append(Access(value: value, start: start, end: end ?? .max))
    }

    /// A read of the keyspace may see a write before the cache shows it.
    public mutating func recordRead(
        _ value: String?,
        from start: UInt64,
        to end: UInt64,
        bypassesCache: Bool = false
    ) {
        reads.append(Access(value: value, start: start, end: end, bypassesCache: bypassesCache))
    }

    /// Allows the loss of the writes of a period, in which a node that then failed had unflushed writes.
    public mutating func allowLoss(during period: ClosedRange<UInt64>) { losses.append(period) }

    public func check() throws(Violation) {
        var sources = Dictionary(grouping: writes, by: \.value)
        let cached = reads.filter { !$0.bypassesCache }
        for read in cached where read.value != nil {
            guard let write = sources[read.value]?.first else { continue }
            sources[read.value]?[0].end = min(write.end, read.end)
        }
        func candidates(for read: Access) -> [Access] {
            sources[read.value, default: []].filter { $0.start <= read.end }
        }
        let witnesses =
            writes.filter(isDurable) + cached.filter { candidates(for: $0).allSatisfy(isDurable) }
        for read in reads where read.value != nil || !isVolatile {
            var result: String {
                "the read of \(key) at \(read.start)...\(read.end) returns \(read.value ?? "nothing")"
            }
            guard let written = candidates(for: read).map(\.end).max() else {
                throw Violation(.cacheFreshness, "\(result), which was not written")
            }
            for later in witnesses
            where written < later.start && later.end < read.start && later.value != read.value {
                throw Violation(
                    isVolatile ? .cacheFreshness : .cacheDurability,
                    "\(result), although it had \(later.value ?? "nothing") at \(later.start)...\(later.end)"
                )
            }
        }
    }

    private func isDurable(_ write: Access) -> Bool {
        !losses.contains { write.start <= $0.upperBound && $0.lowerBound <= write.end }
    }
}
