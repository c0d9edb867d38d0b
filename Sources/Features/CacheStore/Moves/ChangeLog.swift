public import MartletController
internal import MartletModel

/// The moving keys of one stripe that have been written, removed or watched since a move last looked.
final class ChangeLog {
    let filter: KeyFilter
    fileprivate var changed = KeySet()

    /// False once keys were removed wholesale.
    var isComplete = true

    fileprivate init(_ filter: KeyFilter) { self.filter = filter }

    func note(_ key: CacheKey) {
        guard filter.contains(key.bytes, in: key.database), !changed.contains(key) else { return }
        changed.insert(key.compacted)
    }
}

// A store's part as the source of a move; all of this needs every stripe.
extension Store {
    /// Nil ends the log.
    public func logChanges(of tenant: TenantID, among filter: KeyFilter?) {
        for stripe in stripes {
            let tally = filter == nil ? stripe.tallies[tenant] : stripe.space(of: tenant).tally
            tally?.changeLog = filter.map { ChangeLog($0) }
            // The absent ones are in no listing.
            for key in stripe.spaces[tenant]?.watches.keys ?? [] { tally?.changeLog?.note(key) }
        }
    }

    /// Returns nil if the log is incomplete.
    public func takeChanges(of tenant: TenantID) -> [CacheKey]? {
        let logs = stripes.compactMap { $0.tallies[tenant]?.changeLog }.filter(\.isComplete)
        guard logs.count == stripes.count else { return nil }
        return logs.flatMap { exchange(&$0.changed, with: KeySet()).keys }
    }

    /// The keys in one of the `CacheOwnership.partitionCount` parts of the store.
    public func keys(of tenant: TenantID, among filter: KeyFilter, in partition: Int) -> [CacheKey]
    {
        CacheKey.databases().flatMap { database in
            (table(partition, in: database, of: tenant)?.entries ?? []).lazy.map(\.key)
                .filter { filter.contains($0, in: database) }
                .map { CacheKey($0.compacted, database: database) }
        }
    }
}
