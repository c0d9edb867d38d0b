internal import MartletObjectStorage

// A job writes its lease before it reads a manifest, and the collector looks for leases after it has
// read the manifests. So either the collector sees the job, or the job sees only manifests whose
// chunks the collector keeps.
extension BackupRepository {
    /// Deletes backups, and then every object that no remaining backup uses.
    ///
    /// - Returns: The bytes freed, or nil if another job is running; a later call then frees them.
    /// - Throws: `BackupError` if a backup is missing, or if a remaining manifest is unreadable.
    @discardableResult
    public func delete(_ ids: [String]) async throws -> Int? {
        try await withLease { lease in
            var released: Set<String> = []
            for id in ids {
                guard BackupSummary.isValidID(id), try await store.head(Self.manifests + id) != nil
                else { throw missing(id) }
                if let manifest = try? await manifest(id) {
                    released.formUnion(manifest.objects.keys)
                }
            }
            for id in ids { try await store.delete(Self.manifests + id) }
            return try await collect(released, under: lease)
        }
    }

    private func collect(_ released: Set<String>, under lease: BackupLease) async throws -> Int? {
        // Times are compared only with others of the store's own clock.
        guard let began = try await store.head(lease.key)?.modifiedMilliseconds else { return nil }
        var (known, used) = (Set<String>(), Set<String>())
        // The second round finds the jobs that started, or even finished, during the first.
        for _ in 0..<2 {
            guard try await isAlone(lease, at: began) else { return nil }
            for id in try await ids() where known.insert(id).inserted {
                guard let objects = try await objects(of: id) else { return nil }
                used.formUnion(objects)
            }
        }
        var freed = 0
        try await store.forEachObject(prefix: Self.data) { object in
            let name = String(object.key.dropFirst(Self.data.count))
            guard !used.contains(name),
                released.contains(name) || object.modifiedMilliseconds < began
            else { return }
            try await store.delete(object.key)
            freed += object.size
        }
        return freed
    }

    /// Returns nil if somebody else has just deleted the backup.
    private func objects(of id: String) async throws -> [String]? {
        do {
            return try await manifestIfPresent(id).map { Array($0.objects.keys) }
        } catch let error as BackupError {
            throw BackupError(
                failure: "no space was freed, because backup \(id) cannot be read",
                cause: error.cause,
                fix: "if it is of no use: martlet backup delete \(id)"
            )
        }
    }

    /// Whether no other job is running; it deletes the leases of failed ones.
    private func isAlone(_ lease: BackupLease, at now: Int64) async throws -> Bool {
        var isAlone = true
        try await store.forEachObject(prefix: Self.leases) { other in
            if now - other.modifiedMilliseconds > BackupLimits.leaseMilliseconds {
                try await store.delete(other.key)
            } else if other.key != lease.key {
                isAlone = false
            }
        }
        return isAlone
    }
}

extension [BackupSummary] {
    /// The IDs of a cluster's scheduled backups beyond the newest `count`; `self` is oldest first.
    ///
    /// Another cluster's are never among them, so a new cluster cannot expire what it is to restore.
    public func expired(of cluster: String, keeping count: Int) -> [String] {
        filter { $0.cluster == cluster && $0.isScheduled }.dropLast(count).map(\.id)
    }
}
