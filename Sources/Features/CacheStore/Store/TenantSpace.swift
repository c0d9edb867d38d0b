internal import MartletController

/// One tenant's keys on one node, in a table for each partition.
///
/// Small tables keep the pause for growing an index short, and a partition can be dropped as a whole.
final class TenantSpace {
    /// Keys under `WATCH`; if there are more, all of their transactions abort.
    private static let watchedKeysMax = 16_384

    private(set) var tables = [EntryTable?](repeating: nil, count: CacheOwnership.partitionCount)

    /// A Fenwick tree of the tables' sizes, from which samples are drawn uniformly.
    private var sizes = [Int](repeating: 0, count: CacheOwnership.partitionCount + 1)

    /// The versions of watched keys by their hashes; a write removes the key.
    private var versions: [UInt32: Int64] = [:]
    private var tableBytes = 0
    private(set) var count = 0

    /// Where the search for expired keys continues.
    var expiryCursor = (partition: 0, position: UInt64(0))

    var byteCount: Int { tableBytes + tables.heapBytes + sizes.heapBytes + 24 * versions.capacity }

    var isUnused: Bool { count == 0 && versions.isEmpty }

    /// Runs `body` with a partition's table, and accounts for its changes.
    func withTable<Result>(_ partition: Int, _ body: (EntryTable) -> Result) -> Result {
        let table = tables[partition] ?? addTable(partition)
        let (formerCount, formerBytes) = (table.count, table.byteCount)
        defer {
            tableBytes += table.byteCount - formerBytes
            if table.count != formerCount { resize(partition, by: table.count - formerCount) }
        }
        return body(table)
    }

    func removeTable(_ partition: Int) -> EntryTable? {
        versions = [:]
        guard let table = tables[partition].take() else { return nil }
        tableBytes -= table.byteCount
        resize(partition, by: -table.count)
        return table
    }

    /// The partition and position of the entry with this number, from zero to below `count`.
    func locate(_ number: Int) -> (partition: Int, position: Int) {
        var (partition, rest) = (0, number)
        var step = CacheOwnership.partitionCount / 2
        while step > 0 {
            if case let size = sizes[partition + step], size <= rest {
                partition += step
                rest -= size
            }
            step /= 2
        }
        return (partition, rest)
    }

    /// Returns the key's version, which is `fresh` unless the key is being watched already.
    func watch(_ hash: UInt32, fresh: Int64) -> Int64 {
        if let version = versions[hash] { return version }
        if versions.count >= Self.watchedKeysMax { versions = [:] }
        versions[hash] = fresh
        return fresh
    }

    func version(of hash: UInt32) -> Int64? { versions[hash] }

    func noteChange(of hash: UInt32) { if !versions.isEmpty { versions[hash] = nil } }

    private func addTable(_ partition: Int) -> EntryTable {
        let table = EntryTable()
        tables[partition] = table
        tableBytes += table.byteCount
        return table
    }

    private func resize(_ partition: Int, by change: Int) {
        count += change
        var node = partition + 1
        while node < sizes.count {
            sizes[node] += change
            node += node & -node
        }
    }
}
