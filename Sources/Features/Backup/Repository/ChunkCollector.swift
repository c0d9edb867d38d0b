internal import MartletHost
internal import MartletRemote

/// Deletes the objects that no backup uses (docs/design/backups.md).
///
/// A job writes its lease before it reads a manifest, and the collector looks for leases after it has
/// read the manifests. So either the collector sees the job, or the job sees only manifests whose
/// chunks the collector keeps.
///
/// A backup is found in three ways: in the listing of the manifests, in the index, and by the folder
/// of its catalog. Nothing is deleted while a backup of the index is unaccounted for.
struct ChunkCollector {
    private let repository: BackupRepository
    private let lease: BackupLease

    /// The backups that the caller has deleted.
    private let deleted: Set<String>

    /// The backups that the caller knows to be unfinished.
    private let interrupted: Set<String>

    /// The records of all unfinished backups.
    private var records: [ObjectInfo] = []

    /// The backups whose manifests have been read.
    private var found = BackupIndex()

    /// The index as the last round read it.
    private var lastIndex: BackupIndex?

    /// The backups of the index that were deleted.
    private var gone: Set<String> = []

    /// The listed objects that none of `found` uses, by name.
    private var unused: [String: ObjectInfo] = [:]

    private var store: any ObjectStore { repository.store }

    init(
        _ repository: BackupRepository,
        under lease: BackupLease,
        deleted: Set<String> = [],
        interrupted: Set<String> = []
    ) {
        self.repository = repository
        self.lease = lease
        self.deleted = deleted
        self.interrupted = interrupted
    }

    /// Deletes the unused objects that `isDue` selects.
    ///
    /// - Returns: The bytes freed, or nil if another job is running.
    mutating func run(isDue: (_ name: String, _ age: Duration) -> Bool) async throws -> Int? {
        // Times are compared only with others of the store's own clock; without a lease nothing is old.
        let began = try await store.head(lease.key)?.modifiedMilliseconds
        var listed: [String: ObjectInfo] = [:]
        try await store.forEachObject(prefix: BackupRepository.data) {
            listed[String($0.key.dropFirst(BackupRepository.data.count))] = $0
        }
        unused = listed
        records = try await repository.unfinishedRecords()
        func due(_ objects: some Sequence<ObjectInfo>, in folder: String) -> [ObjectInfo] {
            objects.sorted { $0.key < $1.key }.filter {
                let age: Duration = .milliseconds((began ?? 0) - $0.modifiedMilliseconds)
                return isDue(String($0.key.dropFirst(folder.count)), age)
            }
        }
        guard try await isAlone(since: began), try await findBackups() else { return nil }
        let losing: [String] =
            due(unused.values, in: BackupRepository.data).map(BackupRepository.uploader)
            + due(records, in: UnfinishedBackup.folder).map(UnfinishedBackup.id)
        try await endResumption(of: Set(losing))
        // The second round finds the jobs that started, or even finished, during the first.
        guard try await isAlone(since: began), try await findBackups() else { return nil }
        let garbage: [ObjectInfo] = due(unused.values, in: BackupRepository.data)
        try await store.delete(all: garbage.map(\.key))
        // The store may still be full, and the next backup or deletion makes the same changes.
        try? await updateIndex()
        return garbage.reduce(0) { $0 + $1.size }
    }

    /// Keeps later jobs from reusing these backups' uploads, even if the listing omitted their headers.
    private func endResumption(of ids: Set<String>) async throws {
        let listed: [String] = records.filter { ids.contains(UnfinishedBackup.id(of: $0)) }.map(
            \.key
        )
        try await store.delete(all: Set(listed + ids.map { UnfinishedBackup.key(of: $0) }).sorted())
    }

    private func updateIndex() async throws {
        let incomplete = try await repository.incompleteIDs(
            among: found.catalogs.keys.sorted(),
            notIn: lastIndex
        )
        try await repository.updateIndex { index in
            index.catalogs.merge(found.catalogs.filter { !incomplete.contains($0.key) }) { $1 }
            for id in gone.union(deleted) { index.catalogs[id] = nil }
        }
    }

    /// Reads the manifests that are new; returns false if somebody else has just deleted a backup.
    private mutating func findBackups() async throws -> Bool {
        let index = try await repository.index()
        lastIndex = index
        for id in try await repository.ids(including: index) where found.catalogs[id] == nil {
            guard try await read(id) else { return false }
        }
        // No other backup uses a catalog, so the folder of an unlisted backup has an unused object.
        let folders = Set(unused.values.map(BackupRepository.uploader))
        for id in folders.sorted() where found.catalogs[id] == nil { _ = try await read(id) }
        guard let index else {
            guard found.catalogs.isEmpty, deleted.isEmpty, folders.count > 1,
                !folders.isSubset(of: records.map(UnfinishedBackup.id))
            else { return true }
            throw try await indexFolders(count: folders.count)
        }
        for (id, catalog) in index.entries
        where found.catalogs[id] == nil && !deleted.contains(id) {
            if try await repository.isDeleted(
                id,
                catalog: catalog,
                isListed: unused[catalog] != nil
            ) {
                gone.insert(id)
                continue
            }
            guard try await repository.index()?.catalogs[id] != nil else { return false }
            var error = CLIError.manifestMissing(id)
            error.failure = "no space was freed, because " + error.failure
            throw error
        }
        return true
    }

    /// Indexes the folders of a store without manifests, so that they can be given up one by one.
    ///
    /// - Returns: The error that tells the operator to do so.
    private func indexFolders(count: Int) async throws -> CLIError {
        let others = try await repository.objectOfEachUnknownFolder().filter {
            !interrupted.contains($0.key)
        }
        var remedy = "run 'martlet backup delete ID' for each that 'martlet backup list' reports"
        do {
            try await repository.updateIndex { $0.catalogs.merge(others) { known, _ in known } }
        } catch {
            // The store may be full.
            remedy = "delete \(BackupRepository.data) from the store"
        }
        return CLIError(
            failure: "no space was freed, because \(repository.location) has no manifest",
            cause: "it has the data of \(count) backups, which may share it",
            fix: "check the store's mounts; if none of them was finished, \(remedy)"
        )
    }

    /// Marks a backup's objects as used; returns false if it has no manifest.
    private mutating func read(_ id: String) async throws -> Bool {
        do {
            guard let manifest = try await repository.manifestIfPresent(id) else { return false }
            found.catalogs[id] = manifest.summary.catalog
            for name in manifest.objects.keys { unused[name] = nil }
            return true
        } catch let error as CLIError {
            throw CLIError(
                failure: "no space was freed, because backup \(id) cannot be read",
                cause: error.cause,
                fix: "if it is of no use: martlet backup delete \(id)"
            )
        }
    }

    /// Whether no other job is running; it deletes the leases of failed ones.
    ///
    /// `began` is when the collector's own lease was written, or nil if it was not found.
    private func isAlone(since began: Int64?) async throws -> Bool {
        let mustBeListed = began != nil || lease.isWritten
        var (isAlone, isOwnListed) = (true, false)
        try await store.forEachObject(prefix: BackupRepository.leases) { other in
            if other.key == lease.key {
                isOwnListed = true
            } else if (began ?? 0) - other.modifiedMilliseconds > BackupLimits.leaseMilliseconds {
                try await store.delete(other.key)
            } else {
                isAlone = false
            }
        }
        guard mustBeListed, !isOwnListed else { return isAlone }
        throw CLIError(
            failure:
                "no space was freed, because a listing of \(repository.location) is incomplete",
            cause: "it lacks \(lease.key), which was just written",
            fix: "check the store and its mounts; the next deletion frees the space"
        )
    }
}
