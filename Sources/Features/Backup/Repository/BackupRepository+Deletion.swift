internal import MartletObjectStorage

// A job writes its lease before it reads a manifest, and the collector looks for leases after it has
// read the manifests. So either the collector sees the job, or the job sees only manifests whose
// chunks the collector keeps.
extension BackupRepository {
    /// Deletes backups, and then every object that no remaining backup uses.
    ///
    /// Objects that none of `ids` lists are kept until they are `grace` old, because they may belong
    /// to a backup that is being copied into the store.
    ///
    /// - Returns: The bytes freed, or nil if another job is running; a later call then frees them.
    /// - Throws: `BackupError` if a backup is missing, or if a remaining manifest is unreadable.
    @discardableResult
    public func delete(_ ids: [String], grace: Duration = .zero) async throws -> Int? {
        // A full store has no room for a lease.
        try await withLease(isRequired: false) { lease in
            var released: Set<String> = []
            for id in ids {
                guard BackupSummary.isValidID(id), try await store.head(Self.manifests + id) != nil
                else { throw missing(id) }
                if let manifest = try? await manifest(id) {
                    released.formUnion(manifest.objects.keys)
                }
            }
            for id in ids { try await store.delete(Self.manifests + id) }
            return try await collect(Self.data, under: lease) { name, age in
                released.contains(name) || age > grace
            }
        }
    }

    /// Deletes what an interrupted backup uploaded; the result is that of `delete(_:grace:)`.
    public func discardUploads(of id: String) async throws -> Int? {
        guard BackupSummary.isValidID(id) else { return 0 }
        let prefix = "\(Self.data)\(id)/"
        return try await withLease(isRequired: false) { lease in
            let freed = try await collect(prefix, under: lease) { _, _ in true }
            // Only a directory keeps parts of a chunk, and a bucket may deny the listing.
            if freed != nil { _ = try? await store.abortUploads(prefix: prefix, olderThan: .zero) }
            return freed
        }
    }

    /// Deletes the objects under `prefix` that no backup uses and that `isDue` selects.
    private func collect(
        _ prefix: String,
        under lease: BackupLease,
        isDue: (_ name: String, _ age: Duration) -> Bool
    ) async throws -> Int? {
        // Times are compared only with others of the store's own clock; without a lease nothing is old.
        let began = try await store.head(lease.key)?.modifiedMilliseconds ?? 0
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
        try await store.forEachObject(prefix: prefix) { object in
            let name = String(object.key.dropFirst(Self.data.count))
            guard !used.contains(name),
                isDue(name, .milliseconds(began - object.modifiedMilliseconds))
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
    /// Backups that leave something out do not displace complete ones.
    public func expired(of owner: BackupOwner, keeping count: Int) -> [String] {
        let own = filter { owner.mayOwn($0) && $0.isScheduled }
        let complete = Set(own.filter { $0.omitted == nil }.suffix(count).map(\.id))
        return own.dropLast(count).map(\.id).filter { !complete.contains($0) }
    }
}
