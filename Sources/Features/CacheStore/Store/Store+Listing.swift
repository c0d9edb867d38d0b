internal import MartletController
internal import MartletModel

// Listings of a tenant's keys, which leave out the copies of backed ones.
extension Store {
    func countKeys(in database: UInt8, of tenant: TenantID) -> Int {
        tables(in: database, of: tenant).reduce(0) { $0 + $1.table.count - $1.table.copyCount }
    }

    func keys(
        matching pattern: ByteSlice,
        in database: UInt8,
        of tenant: TenantID,
        now: Int64
    ) -> [ByteSlice] {
        let glob = Glob(pattern)
        return tables(in: database, of: tenant).flatMap {
            keys(among: $0.table.entries[...], matching: glob, now: now)
        }
    }

    /// Visits the partitions in order; the cursor is zero after the last.
    func scan(
        _ plan: ScanPlan,
        in database: UInt8,
        of tenant: TenantID,
        now: Int64
    ) -> (cursor: UInt64, keys: [ByteSlice]) {
        let (glob, type) = (Glob(plan.options.pattern), plan.options.type)
        var (position, remaining, found) = (plan.position, plan.options.count, [ByteSlice]())
        for partition in plan.partition..<CacheOwnership.partitionCount {
            defer { position = 0 }
            guard let table = table(partition, in: database, of: tenant),
                table.count > table.copyCount
            else { continue }
            guard remaining > 0 else { return (ScanPlan.cursor(in: partition, at: 0), found) }
            let range = table.scanRange(from: position, count: remaining)
            found += keys(among: table.entries[range], matching: glob, type: type, now: now)
            guard range.lowerBound == 0 else {
                return (ScanPlan.cursor(in: partition, at: range.lowerBound), found)
            }
            remaining -= range.count
        }
        return (0, found)
    }

    func randomKey(in database: UInt8, of tenant: TenantID, now: Int64) -> ByteSlice? {
        let tables = tables(in: database, of: tenant).map(\.table)
        while case let count = tables.reduce(0, { $0 + $1.count - $1.copyCount }), count > 0 {
            var number = policy.random(below: count)
            for table in tables {
                let size = table.count - table.copyCount
                defer { number -= size }
                guard number < size else { continue }
                while table.entries[number].isCopy { number = (number + 1) % table.count }
                let key = CacheKey(table.entries[number].key, database: database)
                if contains(key, of: tenant, now: now) { return key.bytes }
                break
            }
        }
        return nil
    }

    /// The tables of one database, or of all.
    func tables(
        in database: UInt8? = nil,
        of tenant: TenantID
    ) -> [(database: UInt8, table: EntryTable)] {
        let spaces = stripes.compactMap { $0.spaces[tenant] }
        return CacheKey.databases(database).flatMap { database in
            spaces.flatMap { $0.tables(in: database) }.map { (database, $0) }
        }
    }

    private func keys(
        among entries: ArraySlice<Entry>,
        matching glob: Glob,
        type: String = "any",
        now: Int64
    ) -> [ByteSlice] {
        let isAnyType = type == "any"
        charge(reading: entries.count, bytes: glob.cost(ofMatching: entries))
        return entries.lazy.filter {
            !$0.isCopy && !$0.isExpired(at: now) && (isAnyType || $0.type.name == type)
                && glob.matches($0.key)
        }.map(\.key)
    }
}
