internal import MartletHost
internal import MartletModel
internal import MartletRemote
public import MartletResources

extension BackupRepository {
    /// What deleting a backup would lose, as far as the store can tell.
    public func planDeletion(of id: String) async throws -> LossPlan {
        // An interrupted backup has only uploads.
        if try await !contains(id), try await !isUnfinished(id),
            try await objectOfEachFolder()[id] == nil
        {
            throw missing(id)
        }
        var plan = LossPlan(
            "delete backup \(id)",
            effects: ["backup \(id) can no longer be restored"]
        )
        let all = try await summaries(of: ids()).readable
        guard let backup = all.first(where: { $0.id == id }) else { return plan }
        let own = all.filter { $0.owner == backup.owner }
        if own.count == 1 { plan.effects.append("it is its cluster's only readable backup") }
        if own.lastCopies(lackedBy: own.suffix(1)).contains(id) {
            plan.add(
                .loss,
                "last-copy",
                "backup \(id) may have the last copy of a topic or keyspace that all later backups lack",
                fix: "take a complete backup first"
            )
        }
        return plan
    }

    /// Deletes backups, and then every object that no remaining backup uses.
    ///
    /// Objects that none of `ids` lists are kept until they are `grace` old, because they may belong
    /// to a backup that is being copied into the store.
    ///
    /// - Returns: The bytes freed, or nil if another job is running; a later call then frees them.
    /// - Throws: `CLIError` if a backup is unknown, or if a remaining one cannot be accounted for.
    ///   In the second case `ids` are deleted, and the error says so.
    @discardableResult
    public func delete(_ ids: [String], grace: Duration = .zero) async throws -> Int? {
        // A full store has no room for a lease, or for a new index.
        try await withLease(isRequired: false) { lease in
            var released: Set<String> = []
            for id in ids {
                guard try await contains(id) else { throw missing(id) }
                released.formUnion(try await objects(of: id))
            }
            try? await updateIndex { index in
                for id in ids { index.catalogs[id] = nil }
            }
            for id in ids { try await store.delete(Self.manifests + id) }
            var collector = ChunkCollector(self, under: lease, deleted: Set(ids))
            do {
                let freed = try await collector.run { name, age in
                    released.contains(name) || age > grace
                }
                // The other job may write back an index that still lists them. The store may be full.
                for id in ids where freed == nil {
                    try? await store.put(Self.tombstone(of: id), .empty)
                }
                return freed
            } catch var error as CLIError where !ids.isEmpty {
                error.failure =
                    "deleted backup \(ids.joined(separator: ", ")), but \(error.failure)"
                throw error
            }
        }
    }

    /// Deletes a backup, or what is left of it after a failure; the result is that of `delete(_:grace:)`.
    public func deleteOrDiscard(_ id: String) async throws -> Int? {
        if try await !contains(id) {
            let isKnown: Bool = try await isUnfinished(id)
            guard let freed = try await discardUploads(of: [id]) else {
                throw CLIError(
                    failure: "the uploads of backup \(id) were not deleted",
                    cause:
                        "a backup or restore is running, or lost its node or store within 15 minutes",
                    fix: "try again later; 'martlet backup jobs' lists the jobs"
                )
            }
            if isKnown || freed != 0 { return freed }
        }
        return try await delete([id])
    }

    private func isUnfinished(_ id: String) async throws -> Bool {
        guard BackupSummary.isValidID(id) else { return false }
        return try await store.head(UnfinishedBackup.key(of: id)) != nil
    }

    /// Deletes what interrupted backups uploaded; the result is that of `delete(_:grace:)`.
    public func discardUploads(of ids: [String]) async throws -> Int? {
        let ids: [String] = ids.filter(BackupSummary.isValidID)
        guard !ids.isEmpty else { return 0 }
        return try await withLease(isRequired: false) { lease in
            var collector = ChunkCollector(self, under: lease, interrupted: Set(ids))
            let freed = try await collector.run { name, _ in
                ids.contains(String(name.prefix { $0 != "/" }))
            }
            // Only a directory keeps parts of a chunk, and a bucket may deny the listing.
            for id in ids where freed != nil {
                _ = try? await store.abortUploads(prefix: "\(Self.data)\(id)/", olderThan: .zero)
            }
            return freed
        }
    }

    /// The names in a backup's manifest; none if that is missing or damaged.
    private func objects(of id: String) async throws -> [String] {
        do {
            return Array(try await manifest(id).objects.keys)
        } catch is CLIError {
            return []
        }
    }
}

extension [BackupSummary] {
    /// The IDs of a cluster's scheduled backups beyond the newest `count`; `self` is oldest first.
    ///
    /// Another cluster's are never among them, so a new cluster cannot expire what it is to restore.
    /// Backups that leave something out do not displace complete ones, or the last copy of what they lack.
    /// Nor do the `damaged` ones.
    public func expired(
        of owner: BackupOwner,
        keeping count: Int,
        damaged: Set<String> = []
    ) -> [String] {
        let own = filter { owner.mayOwn($0) && $0.isScheduled }
        // Damage only adds to what is kept, because a short listing looks the same.
        let kept = own.kept(count).union(own.filter { !damaged.contains($0.id) }.kept(count))
        return own.map(\.id).filter { !kept.contains($0) }
    }

    private func kept(_ count: Int) -> Set<String> {
        let newest = suffix(count) + filter { $0.omitted == nil }.suffix(count)
        return lastCopies(lackedBy: suffix(count)).union(newest.map(\.id))
    }

    /// For each resource that one of `later` could not read, the newest backup before it that did not miss it.
    fileprivate func lastCopies(lackedBy later: ArraySlice<BackupSummary>) -> Set<String> {
        var (wanted, holders) = (Set<UInt64>(), Set<String>())
        for index in indices.reversed() {
            let lacking = self[index].unavailable ?? []
            if !wanted.isSubset(of: lacking) { holders.insert(self[index].id) }
            wanted = later.indices.contains(index) ? Set(lacking) : wanted.intersection(lacking)
        }
        return holders
    }
}
