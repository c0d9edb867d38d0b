internal import MartletHost
internal import MartletModel
internal import MartletRemote

extension BackupRepository {
    /// The IDs of the finished backups, oldest first to the second.
    public func ids() async throws -> [String] {
        try await ids(including: readableIndex())
    }

    /// Like `ids()`, with the backups that must exist although their manifests are not found.
    public func recordedIDs() async throws -> [String] {
        try await recordedIDs(in: readableIndex()).sorted()
    }

    /// Like `recordedIDs()`, but throws `CLIError` if the store may have further backups.
    ///
    /// It also lists the data, and so finds backups that neither the index nor the listing has.
    public func expectedIDs() async throws -> [String] {
        var expected = try await recordedIDs(in: index())
        var folders: Set<String> = []
        try await store.forEachObject(prefix: Self.data) { folders.insert(Self.uploader(of: $0)) }
        for id in folders.subtracting(expected).sorted() where try await hasManifest(id) {
            expected.insert(id)
        }
        guard expected.isEmpty, !folders.isEmpty else { return expected.sorted() }
        throw CLIError(
            failure: "cannot tell which backups \(location) must have",
            cause: "it has objects in \(Self.data), but no manifest",
            fix: "check the store's mounts; for an interrupted backup: martlet backup delete ID"
        )
    }

    private func recordedIDs(in index: BackupIndex?) async throws -> Set<String> {
        var recorded = Set(try await ids(including: index))
        for (id, catalog) in index?.entries ?? [] where !recorded.contains(id) {
            if try await !isDeleted(id, catalog: catalog) {
                recorded.insert(id)
            }
        }
        return recorded
    }

    /// Whether the backup was finished and has not been deleted, even if its manifest is missing.
    public func contains(_ id: String) async throws -> Bool {
        if try await hasManifest(id) { return true }
        return try await readableIndex()?.catalogs[id] != nil
    }

    /// The listed manifests, and those of `index` that exist although they are not listed.
    func ids(including index: BackupIndex?) async throws -> [String] {
        var ids: Set<String> = []
        var (after, marker): (String?, String?) = (nil, nil)
        while true {
            let page = try await store.list(
                prefix: Self.manifests,
                after: after,
                marker: marker,
                limit: ObjectLimits.maxPageKeys
            )
            for object in page.objects {
                let id = object.key.dropFirst(Self.manifests.count)
                if BackupSummary.isValidID(id) { ids.insert(String(id)) }
            }
            // Without an index, only an empty page shows that the listing did not end early.
            let last = index == nil ? page.objects.last?.key : nil
            guard let next = page.next ?? last, next > after ?? "" else { break }
            (after, marker) = (next, page.marker)
        }
        for (id, _) in index?.entries ?? [] where !ids.contains(id) {
            if try await hasManifest(id) { ids.insert(id) }
        }
        return ids.sorted()
    }

    func hasManifest(_ id: String) async throws -> Bool {
        guard BackupSummary.isValidID(id) else { return false }
        return try await store.head(Self.manifests + id) != nil
    }

    /// The ID of the backup that uploaded an object under `data`.
    static func uploader(of object: ObjectInfo) -> String {
        String(object.key.dropFirst(data.count).prefix { $0 != "/" })
    }

    /// Returns nil if the store has no index, and throws `CLIError` if it is damaged.
    func index() async throws -> BackupIndex? {
        guard let bytes = try await read(Self.indexKey) else { return nil }
        if let index = BackupIndex(decoding: bytes) { return index }
        throw CLIError(
            failure: "cannot tell which backups \(location) must have",
            cause: "\(Self.indexKey) is damaged",
            fix: "check that 'martlet backup list' shows every backup, then delete that object"
        )
    }

    /// Adds a backup whose manifest has been written, and any complete ones that the index lacks.
    func addToIndex(_ summary: BackupSummary) async throws {
        let known: BackupIndex?
        do {
            known = try await index()
        } catch is CLIError {
            // A replacement would let collections resume without the backups that it named.
            return
        }
        let others = try await ids(including: known).filter {
            $0 != summary.id && known?.catalogs[$0] == nil
        }
        let readable = try await summaries(of: others).readable
        let incomplete = try await incompleteIDs(among: readable.map(\.id), notIn: known)
        let added = readable.filter { !incomplete.contains($0.id) } + [summary]
        // Otherwise the first index would declare that backups whose manifests are hidden do not exist.
        let unaccounted =
            known == nil && others.isEmpty ? try await objectOfEachUnknownFolder() : [:]
        try await updateIndex { index in
            index.catalogs.merge(unaccounted) { recorded, _ in recorded }
            for backup in added { index.catalogs[backup.id] = backup.catalog }
        }
    }

    /// Marks a deleted backup whose data remains; it is collected like any unused object.
    static func tombstone(of id: String) -> String { "\(data)\(id)/deleted" }

    /// Whether a backup of the index that has no manifest was deleted, and is not just hidden.
    ///
    /// An older release deletes the catalog without changing the index. A catalog that `isListed` exists.
    func isDeleted(_ id: String, catalog: String, isListed: Bool = false) async throws -> Bool {
        if !isListed, try await store.head(Self.data + catalog) == nil { return true }
        return try await store.head(Self.tombstone(of: id)) != nil
    }

    /// The name of one object of each backup that has data, which stands in for its catalog.
    func objectOfEachFolder() async throws -> [String: String] {
        var names: [String: String] = [:]
        try await store.forEachObject(prefix: Self.data) { object in
            let name = String(object.key.dropFirst(Self.data.count))
            if BackupManifest.isValidName(name) { names[Self.uploader(of: object)] = name }
        }
        return names
    }

    /// The same without the backups that are known to be unfinished.
    func objectOfEachUnknownFolder() async throws -> [String: String] {
        let unfinished: Set<String> = Set(try await unfinishedRecords().map(UnfinishedBackup.id))
        return try await objectOfEachFolder().filter { !unfinished.contains($0.key) }
    }

    /// Reads the index directly before it is written, which makes a lost update unlikely.
    func updateIndex(_ change: (inout BackupIndex) -> Void) async throws {
        let old = try await index() ?? BackupIndex()
        var new = old
        change(&new)
        if new != old { try await store.put(Self.indexKey, new.encoded) }
    }

    /// Returns nil if the index is absent or damaged.
    func readableIndex() async throws -> BackupIndex? {
        try await read(Self.indexKey).flatMap(BackupIndex.init(decoding:))
    }
}
