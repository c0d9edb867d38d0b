public import MartletHost
internal import MartletModel
public import MartletRemote

/// The backups in an object store; none of its operations needs a cluster or a key.
///
///     backups/manifests/ID     written after the data
///     backups/index            see `BackupIndex`
///     backups/data/ID/NUMBER   chunks and catalogs, which later backups may share
///     backups/corrupt/ID/…     marks the data objects that were read with a wrong checksum
///     backups/unfinished/      see `UnfinishedBackup`
///     backups/leases/NAME      jobs in progress
///     backups/stores/ID        the random identity that a cluster gave the store
///     backups/jobs/            see `JobStore`
///     backups/probe            rewritten by a member before its removal, to learn who shares the store
public struct BackupRepository: Sendable {
    public static let probe = "backups/probe"
    static let manifests = "backups/manifests/"
    static let indexKey = "backups/index"
    static let data = "backups/data/"
    static let corrupt = "backups/corrupt/"
    static let leases = "backups/leases/"

    let store: any ObjectStore

    /// The bytes that backups may still add, if the store shares a disk with the node's data.
    let spareBytes: @Sendable () -> Int

    /// The chunks that one job may move at once.
    public let transfers: Int

    /// The objects of a new backup.
    let objectsMax: Int

    /// `memoryBytes` is what one job may hold, which always allows one transfer.
    public init(
        _ store: any ObjectStore,
        memoryBytes: Int = .max,
        spareBytes: @escaping @Sendable () -> Int = { .max }
    ) {
        self.store = store
        self.spareBytes = spareBytes
        objectsMax = min(BackupLimits.objectsMax, memoryBytes / BackupLimits.objectEntryBytes)
        transfers = max(
            1,
            min(BackupLimits.parallelTransfers, memoryBytes / BackupLimits.transferBytes)
        )
    }

    public var location: String { store.location }

    /// Reads and checks a manifest.
    ///
    /// - Throws: `CLIError` if it is missing or damaged, and `ObjectStoreError` if the store fails.
    public func manifest(_ id: String) async throws -> BackupManifest {
        guard let manifest = try await manifestIfPresent(id) else { throw missing(id) }
        return manifest
    }

    func manifestIfPresent(_ id: String) async throws -> BackupManifest? {
        guard BackupSummary.isValidID(id), let bytes = try await read(Self.manifests + id) else {
            return nil
        }
        return try BackupManifest(decoding: bytes, id: id)
    }

    /// The summaries of the backups with these IDs, oldest first, and those that cannot be read.
    ///
    /// A backup of the index without a manifest is left out, or is unreadable if `reportsMissing`.
    /// In that case, one that the index lacks is unreadable unless it has all its objects.
    public func summaries(
        of ids: [String],
        reportsMissing: Bool = false
    ) async throws -> (readable: [BackupSummary], unreadable: [(id: String, error: CLIError)]) {
        var (readable, unreadable) = ([BackupSummary](), [(id: String, error: CLIError)]())
        for id in ids {
            do {
                if let manifest = try await manifestIfPresent(id) {
                    readable.append(manifest.summary)
                } else if reportsMissing, try await contains(id) {
                    unreadable.append((id, .manifestMissing(id)))
                }
            } catch let error as CLIError {
                unreadable.append((id, error))
            }
        }
        if reportsMissing, !readable.isEmpty {
            let index = try await readableIndex()
            for id in try await incompleteIDs(among: readable.map(\.id), notIn: index) {
                readable.removeAll { $0.id == id }
                unreadable.append((id, .objectsMissing(id)))
            }
        }
        return (readable.sorted { ($0.created, $0.id) < ($1.created, $1.id) }, unreadable)
    }

    /// Visits the backups whose objects are all listed with the right size; their data is not read.
    public func forEachComplete(
        among ids: [String],
        _ body: (_ id: String, _ objects: [(info: ObjectInfo, sha256: String)]) async throws -> Void
    ) async throws {
        try await compareWithListing(ids) { id, objects, found in
            if found.count == objects.count { try await body(id, found) }
        }
    }

    /// Visits each backup that has a manifest, with its objects and those that one listing has of them.
    private func compareWithListing(
        _ ids: [String],
        _ body: (
            _ id: String, _ objects: [String: BackupManifest.Object],
            _ found: [(info: ObjectInfo, sha256: String)]
        ) async throws -> Void
    ) async throws {
        guard !ids.isEmpty else { return }
        var listed: [String: ObjectInfo] = [:]
        try await store.forEachObject(prefix: Self.data) { listed[$0.key] = $0 }
        for id in ids {
            guard let objects = try await manifestIfPresent(id)?.objects else { continue }
            let found = objects.sorted { $0.key < $1.key }.compactMap { name, object in
                listed[Self.data + name].flatMap {
                    $0.size == object.size ? ($0, object.sha256) : nil
                }
            }
            try await body(id, objects, found)
        }
    }

    /// The IDs that `forEachComplete` visits.
    public func completeIDs(among ids: [String]) async throws -> [String] {
        var complete: [String] = []
        try await forEachComplete(among: ids) { id, _ in complete.append(id) }
        return complete
    }

    /// Those of the backups that are not in the index and lack an object.
    ///
    /// A manifest whose write was delayed beyond its lease can appear after its chunks were collected.
    /// Its job has then failed without indexing it, and nothing else may index it unchecked.
    func incompleteIDs(among ids: [String], notIn index: BackupIndex?) async throws -> [String] {
        let unindexed = ids.filter { index?.catalogs[$0] == nil }
        var incomplete: [String] = []
        try await compareWithListing(unindexed) { id, objects, found in
            guard found.count < objects.count else { return }
            if try await !absent(among: objects).isEmpty { incomplete.append(id) }
        }
        return incomplete
    }

    /// Returns nil if the object does not exist.
    func read(_ key: String) async throws(ObjectStoreError) -> ByteSlice? {
        do throws(ObjectStoreError) {
            return try await store.get(key)
        } catch {
            guard error.kind == .notFound else { throw error }
            return nil
        }
    }

    /// The names among `objects` that the store lacks, or has with another size.
    func absent(among objects: [String: BackupManifest.Object]) async throws -> Set<String> {
        var absent = Set(objects.keys)
        try await store.forEachObject(prefix: Self.data) { found in
            let name = String(found.key.dropFirst(Self.data.count))
            if objects[name]?.size == found.size { absent.remove(name) }
        }
        // The listing may be incomplete. Once this many are confirmed, the rest changes no verdict.
        var confirmedCount = 0
        for name in absent.sorted() where confirmedCount < BackupLimits.reportedObjectsMax {
            if try await store.head(Self.data + name)?.size == objects[name]?.size {
                absent.remove(name)
            } else {
                confirmedCount += 1
            }
        }
        return absent
    }

    /// The names among `objects` that a new backup cannot share; it drops the marks of deleted objects.
    func unusable(among objects: [String: BackupManifest.Object]) async throws -> Set<String> {
        var marked: [String] = []
        try await store.forEachObject(prefix: Self.corrupt) {
            marked.append(String($0.key.dropFirst(Self.corrupt.count)))
        }
        for name in marked where try await store.head(Self.data + name) == nil {
            try? await store.delete(Self.corrupt + name)
        }
        return try await absent(among: objects).union(marked.filter { objects[$0] != nil })
    }

    func missing(_ id: String) -> CLIError {
        CLIError(
            failure: "there is no backup '\(id)' in \(location)",
            cause: "it was interrupted before it finished, was deleted, or is in another store",
            fix: "list the finished backups: martlet backup list"
        )
    }
}
