internal import MartletController

/// One tenant's keys in one stripe, in a table for each partition of each database.
///
/// Small tables keep the pause for growing an index short, and a partition can be dropped as a whole.
final class TenantSpace {
    /// Keys under `WATCH`; if there are more, all of their transactions abort.
    private var watchedKeysMax: Int {
        max(2_048, 16_384 * tablesPerDatabase / CacheOwnership.partitionCount)
    }

    let tally: Stripe.Tally

    /// A power of two; a partition's high bits select its table, and its low bits the stripe.
    private let tablesPerDatabase: Int

    /// By `index(of:in:)`; the count is a power of two, and grows with the highest database in use.
    private(set) var tables: [EntryTable?]

    /// A Fenwick tree of the tables' sizes, from which samples are drawn uniformly.
    private var sizes: [Int]

    /// The versions of watched keys by their hashes; a write removes the key.
    private var versions: [UInt32: (number: Int64, database: UInt8)] = [:]

    /// A bit for each database that may have versions.
    private var watchedDatabases = 0
    private var tableBytes = 0
    private(set) var count = 0

    /// Where the search for expired keys continues.
    var expiryCursor = (index: 0, position: UInt64(0))

    init(tablesPerDatabase: Int, tally: Stripe.Tally) {
        self.tablesPerDatabase = tablesPerDatabase
        self.tally = tally
        tables = Array(repeating: nil, count: tablesPerDatabase)
        sizes = Array(repeating: 0, count: tablesPerDatabase + 1)
    }

    func index(of partition: Int, in database: UInt8) -> Int {
        Int(database) * tablesPerDatabase + partition * tablesPerDatabase
            / CacheOwnership.partitionCount
    }

    func table(_ index: Int) -> EntryTable? { index < tables.count ? tables[index] : nil }

    var byteCount: Int { tableBytes + tables.heapBytes + sizes.heapBytes + 32 * versions.capacity }

    var isUnused: Bool { count == 0 && versions.isEmpty }

    /// Runs `body` with a table, and accounts for its changes.
    func withTable<Result>(_ index: Int, _ body: (EntryTable) -> Result) -> Result {
        let table = table(index) ?? addTable(index)
        let (formerCount, formerBytes) = (table.count, table.byteCount)
        defer {
            tableBytes += table.byteCount - formerBytes
            if table.count != formerCount { resize(index, by: table.count - formerCount) }
        }
        return body(table)
    }

    func removeTable(_ index: Int) -> EntryTable? {
        let database = index / tablesPerDatabase
        if watchedDatabases & (1 << database) != 0 {
            watchedDatabases ^= 1 << database
            versions = versions.filter { Int($0.value.database) != database }
        }
        guard index < tables.count, let table = tables[index].take() else { return nil }
        tableBytes -= table.byteCount
        resize(index, by: -table.count)
        return table
    }

    /// The table and position of the entry with this number, from zero to below `count`.
    func locate(_ number: Int) -> (index: Int, position: Int) {
        var (index, rest) = (0, number)
        var step = tables.count / 2
        while step > 0 {
            if case let size = sizes[index + step], size <= rest {
                index += step
                rest -= size
            }
            step /= 2
        }
        return (index, rest)
    }

    /// Returns the key's version, which is `fresh` unless the key is being watched already.
    func watch(_ hash: UInt32, in database: UInt8 = 0, fresh: Int64) -> Int64 {
        if let version = versions[hash] { return version.number }
        if versions.count >= watchedKeysMax { versions = [:] }
        versions[hash] = (fresh, database)
        watchedDatabases |= 1 << Int(database)
        return fresh
    }

    func version(of hash: UInt32) -> Int64? { versions[hash]?.number }

    func noteChange(of hash: UInt32) { if !versions.isEmpty { versions[hash] = nil } }

    /// Removes a key within `withTable`, and returns its container.
    func remove(at position: Int, from table: EntryTable) -> Container? {
        let container = table.entries[position].container
        noteChange(of: table.entries[position].hash)
        table.remove(at: position)
        return container
    }

    private func addTable(_ index: Int) -> EntryTable {
        while index >= tables.count {
            // Of the tree's new nodes, only the last covers any of the former tables.
            sizes += repeatElement(0, count: tables.count)
            sizes[sizes.count - 1] = count
            tables += repeatElement(nil, count: tables.count)
        }
        let table = EntryTable()
        tables[index] = table
        tableBytes += table.byteCount
        return table
    }

    private func resize(_ index: Int, by change: Int) {
        count += change
        var node = index + 1
        while node < sizes.count {
            sizes[node] += change
            node += node & -node
        }
    }
}
