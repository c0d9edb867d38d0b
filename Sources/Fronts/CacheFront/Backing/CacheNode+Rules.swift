internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletOperations

extension TenantRules {
    /// Whether the memory partition holds the key itself, and not a copy.
    func keepsInMemory(_ key: CacheKey) -> Bool {
        if case .volatile = home(of: key.bytes, in: key.database) { true } else { false }
    }

    /// The backed keys in order, divided wherever another rule applies.
    fileprivate var backedRanges: [BackedRange] {
        let prefixes = all.map { ByteSlice($0.prefix) }
        let bounds = Set(prefixes + prefixes.compactMap(\.prefixEnd)).sorted()
        return zip(bounds, bounds.dropFirst()).compactMap { start, end in
            guard let rule = backedRule(for: CacheKey(start)) else { return nil }
            var range = BackedRange(start..<end, keyspace: rule.keyspace)
            (range.delayMilliseconds, range.compacts, range.clears) = (
                rule.delayMs, rule.compacts, rule.clears
            )
            return range
        }
    }
}

// How the memory partition follows a tenant's rules.
extension CacheNode {
    var backings: [Backing] { state.read { $0.partitions.valuesByKey.compactMap(\.backing) } }

    /// Flushes, and drops the keys that are no longer volatile; the tenant's commands must be waiting.
    func adopt(_ rules: TenantRules, of tenant: TenantID, via local: LocalNode) async {
        let (former, ranges) = (state.read { $0.partitions[tenant] }, rules.backedRanges)
        if let former, !former.ranges.allSatisfy(ranges.contains) { await former.backing?.drain() }
        let backing =
            ranges.isEmpty ? nil : former?.backing ?? Backing(of: tenant, on: self, via: local)
        if backing == nil { await former?.backing?.close() }
        state.withLock {
            $0.partitions[tenant] = .init(rules: rules, ranges: ranges, backing: backing)
        }
        await backing?.adopt(ranges)
        guard rules.all != former?.rules.all else { return }
        state.withLock { $0.store.endWatches(of: tenant) { !rules.keepsInMemory($0) } }
        await purge(tenant) { key, isCopy in
            isCopy ? ranges.range(of: key) == nil : !rules.keepsInMemory(key)
        }
    }

    /// What has not been flushed by now is lost.
    func closeBacking(of tenant: TenantID) async {
        await state.read { $0.partitions[tenant]?.backing }?.close()
    }

    /// Removes some of a tenant's keys, and lets commands run meanwhile; see `Store.removeKeys`.
    func purge(_ tenant: TenantID, where isRemoved: (CacheKey, Bool) -> Bool) async {
        guard state.withLock({ $0.store.usage(of: tenant).keys > 0 }) else { return }
        for partition in 0..<CacheOwnership.partitionCount {
            state.withLock { $0.store.removeKeys(in: partition, of: tenant, where: isRemoved) }
            await Task.yield()
        }
    }

    /// Flushes a tenant's writes and delays none for a while; returns the prefixes that still have unflushed ones.
    func flush(_ tenant: TenantID) async -> [String] {
        let end = now().instant + Limits.flushHoldNanoseconds
        let partition = state.withLock { state in
            state.flushHolds[tenant] = end
            return state.partitions[tenant]
        }
        guard let partition, let backing = partition.backing else { return [] }
        await backing.drain()
        let keyspaces = backing.unflushed.map(\.keyspace)
        return partition.rules.all.filter {
            $0.mode == .writeBack && keyspaces.contains($0.keyspace)
        }.map(\.prefix)
    }
}
