/// Counters that only rise.
protocol CumulativeCounters: Sendable, Equatable {
    init()
    mutating func add(_ other: Self)

    /// The increase since `earlier`, which is never negative.
    func since(_ earlier: Self) -> Self
}

extension GroupTraffic: CumulativeCounters {}

extension TenantUsage: CumulativeCounters {
    func since(_ earlier: TenantUsage) -> TenantUsage {
        var result = TenantUsage()
        result.requests = requests - min(requests, earlier.requests)
        result.writtenBytes = writtenBytes - min(writtenBytes, earlier.writtenBytes)
        result.readBytes = readBytes - min(readBytes, earlier.readBytes)
        result.throttledRequests =
            throttledRequests - min(throttledRequests, earlier.throttledRequests)
        return result
    }
}

/// Splits the counters of topics, keyspaces or tenants into named series and one for all the others.
///
/// The oldest get the names, so every node names the same ones. Each scrape adds the increase since the last
/// one to the right series, which therefore does not fall when something is deleted or gets a name.
struct CounterLedger<Key: Hashable & Comparable & Sendable, Counters: CumulativeCounters>: Sendable
{
    /// What each key had counted at the last scrape, and its own series if it has one.
    private var entries: [Key: (total: Counters, named: Counters?)] = [:]

    /// What was counted without a name, and what was counted at all.
    private(set) var other = Counters()
    private(set) var all = Counters()

    /// Takes the totals of everything that exists; a lower key is older.
    mutating func update(_ totals: [(key: Key, total: Counters)], namesMax: Int) {
        let firstUnnamed = totals.count > namesMax ? totals.map(\.key).sorted()[namesMax] : nil
        var current: [Key: (total: Counters, named: Counters?)] = [:]
        current.reserveCapacity(totals.count)
        for (key, total) in totals {
            let last = entries[key]
            let increase = total.since(last?.total ?? Counters())
            all.add(increase)
            var named: Counters?
            if let firstUnnamed, key >= firstUnnamed {
                other.add(increase)
            } else {
                named = last?.named ?? Counters()
                named?.add(increase)
            }
            current[key] = (total, named)
        }
        entries = current
    }

    /// The series of a key; nil if it has no name.
    subscript(key: Key) -> Counters? { entries[key]?.named }
}
