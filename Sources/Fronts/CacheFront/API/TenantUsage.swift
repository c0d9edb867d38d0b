internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel
internal import MartletOperations

/// The keys of one tenant in each of its homes.
struct TenantUsage {
    struct Home {
        /// Nil for the memory partition.
        let partition: DurablePartition?
        let keyCount: Int64
        let byteCount: Int64
    }

    private(set) var homes: [Home] = []

    /// It gives a tenant that has never used the cache no partition.
    init(of stored: StoredRules, as identity: Identity) async throws {
        let (view, caller) = (try await stored.read().view, stored.caller)
        switch try await stored.defaultRule(in: view) {
        case .due(.standard) where view.rules.isEmpty: return
        case .withheld(let reason):
            throw APIError(.conflict, "the cache rejects commands: \(reason)")
        case .due, .awaitsUpgrade, nil: break
        }
        for rule in view.rules where try await stored.partitions(of: rule)?.missing.isEmpty == false
        {
            throw APIError(
                .conflict,
                "prefix '\(rule.prefix)' lacks partitions, so its keys cannot be counted: see "
                    + "'martlet cache prefix list'"
            )
        }
        let replies = try await stored.cache.run(
            [(.usage, [])],
            as: identity,
            from: caller.host,
            on: caller.node
        )[0].elements
        homes = stride(from: 1, to: replies.count, by: 2).map {
            let usage = HomeUsage(replies[$0])
            return Home(
                partition: DurablePartition(keyspaceName: replies[$0 - 1].bytes?.text ?? ""),
                keyCount: Int64(usage.databases.reduce(0) { $0 + $1.keys }),
                byteCount: Int64(usage.byteCount)
            )
        }
    }

    func keyCount(ofPrefix id: UInt64) -> Int64 {
        homes.filter { $0.partition?.prefixID == id }.reduce(0) { $0 + $1.keyCount }
    }
}
