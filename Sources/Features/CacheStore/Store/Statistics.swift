public import MartletController

/// The keys of one database of a tenant on one node.
public struct DatabaseSize: Sendable {
    public let database: UInt8
    public internal(set) var keys = 0
    public internal(set) var expiring = 0

    /// The mean time to live of a sample of the expiring keys, in milliseconds.
    public internal(set) var averageLifetime: Int64 = 0
}

extension Store {
    private static let lifetimeSamplesPerTable = 4

    /// The sums over all tenants.
    public var counters: Counters {
        stripes.reduce(into: Counters()) { sum, stripe in
            sum.add(stripe.retiredCounters)
            for tally in stripe.tallies.values { sum.add(tally.counters) }
        }
    }

    public func counters(of tenant: TenantID) -> Counters {
        stripes.reduce(into: Counters()) { $0.add($1.tallies[tenant]?.counters ?? Counters()) }
    }

    func noteLookup(isHit: Bool, in space: TenantSpace) {
        if isHit {
            space.tally.counters.hits += 1
            lookups.hits += 1
        } else {
            space.tally.counters.misses += 1
            lookups.misses += 1
        }
    }

    /// The lookups through this view since it had counted `former`.
    func lookups(since former: KeyCounts) -> KeyCounts {
        var counts = KeyCounts()
        (counts.hits, counts.misses) = (lookups.hits - former.hits, lookups.misses - former.misses)
        return counts
    }

    /// Takes back the lookups of commands that were undone, and may run again.
    public func discount(_ counts: KeyCounts, of tenant: TenantID) {
        var (hits, misses) = (UInt64(clamping: counts.hits), UInt64(clamping: counts.misses))
        for number in stripes.indices where mayUse(stripe: number) {
            guard let tally = stripes[number].tallies[tenant] else { continue }
            let taken = (
                hits: min(hits, tally.counters.hits), misses: min(misses, tally.counters.misses)
            )
            tally.counters.hits -= taken.hits
            tally.counters.misses -= taken.misses
            (hits, misses) = (hits - taken.hits, misses - taken.misses)
        }
        lookups.hits -= counts.hits
        lookups.misses -= counts.misses
    }

    /// Counts a read that a keyspace has answered as a miss, after its command has counted a hit.
    func noteFetch(of key: CacheKey, of tenant: TenantID) {
        let space = stripes[stripe(of: key.partition)].space(of: tenant)
        guard space.tally.counters.hits > 0 else { return }
        space.tally.counters.hits -= 1
        lookups.hits -= 1
        noteLookup(isHit: false, in: space)
    }

    func noteRefusal(of tenant: TenantID) {
        stripes[0].space(of: tenant).tally.counters.oversized += 1
    }

    /// The tenant's databases that have keys.
    public func databases(of tenant: TenantID, now: Int64) -> [DatabaseSize] {
        CacheKey.databases().compactMap { database in
            var (size, samples) = (DatabaseSize(database: database), Int64(0))
            for (_, table) in tables(in: database, of: tenant) {
                size.keys += table.count - table.copyCount
                size.expiring += table.expiringCount
                let step = max(1, table.count / Self.lifetimeSamplesPerTable)
                for position in stride(from: 0, to: table.count, by: step) {
                    let lifetime = table.entries[position].expiresAt - now
                    guard lifetime > 0 else { continue }
                    samples += 1
                    size.averageLifetime += (lifetime - size.averageLifetime) / samples
                }
            }
            return size.keys > 0 ? size : nil
        }
    }
}
