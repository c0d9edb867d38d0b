internal import MartletBackup
internal import MartletController
internal import MartletEtcdFront
internal import MartletModel
internal import MartletNodeSettings
internal import MartletObjectStorage
internal import MartletStreams
internal import MartletTiering

/// Tells what a node's object stores hold, so that its removal loses nothing unnoticed (ADR 91).
struct NodeStores: Sendable {
    /// Below the time for which the asking member waits.
    private static let timeout = Duration.milliseconds(3_500)

    private let tiering: any ObjectStore
    private let backups: any ObjectStore

    /// The default store, which keeps its objects after the node is given another one.
    private let embedded: DirectoryStore

    init(_ node: NodeConfiguration) throws(CLIError) {
        (tiering, backups) = (try node.objectStore.open(), try node.backupStore.open())
        embedded = DirectoryStore(
            root: "\(node.dataDirectory)/\(ObjectStoreSettings.embeddedFolder)"
        )
    }

    /// A call to a hung file system cannot be cancelled, so the timeout does not wait for it.
    static func inspector(of node: NodeConfiguration) -> StoreInspector {
        { request, image, reply in
            let (results, sink) = AsyncStream.makeStream(of: StoreInventory.self)
            @Sendable func fail(_ problem: String) {
                var inventory = StoreInventory()
                inventory.problem = problem
                sink.yield(inventory)
            }
            let work = Task {
                do {
                    sink.yield(try await NodeStores(node).inventory(request, image))
                } catch {
                    fail("\(error)")
                }
            }
            let timer = Task {
                try await Task.sleep(for: timeout)
                fail("its object store was not read in time")
            }
            Task {
                if let first = await results.first(where: { _ in true }) { reply(first) }
                work.cancel()
                timer.cancel()
            }
        }
    }

    /// Whether the data directory has a backup that the node's `--backup-store` lacks.
    func hasLocalBackups() async throws -> Bool {
        let local = try await BackupRepository(embedded).ids()
        guard !local.isEmpty, backups.location != embedded.location else { return !local.isEmpty }
        return try await !Set(BackupRepository(backups).ids()).isSuperset(of: local)
    }

    private func inventory(
        _ request: StoreInventoryRequest,
        _ image: MetadataImage
    ) async throws -> StoreInventory {
        var found = StoreInventory()
        let repository = BackupRepository(backups)
        switch request {
        case .held:
            if tiering is DirectoryStore, try await hasSegments(tiering, image) {
                found.contents.append(.tiered)
            }
            if try await hasUncopiedSegments(image) { found.contents.append(.uncopiedTiered) }
            found.backups = try await BackupRepository(embedded).ids()
            if backups is DirectoryStore { found.backups += try await repository.ids() }
        case .tiered: if try await hasClusterStore(image) { found.contents = [.tiered] }
        case .backups: found.backups = try await repository.ids()
        case .backupStore:
            let ids = image.clusterSetting(KnownStores.setting) ?? ""
            guard let id = KnownStores([KnownStores.setting: ids]).identity(of: repository) else {
                break
            }
            // A bucket is on no member, even while it does not answer.
            let isThere = backups is DirectoryStore ? try await repository.hasIdentity(id) : true
            if isThere { found.contents = [.backupStore] }
        }
        found.backups = Set(found.backups).sorted().suffix(StoreInventory.backupsMax)
        return found
    }

    private func keys(_ image: MetadataImage) -> RemoteKeys? {
        image.clusterSetting(ClusterConfigChange.remoteNamespaceSetting).map(RemoteKeys.init)
    }

    private func hasSegments(_ store: any ObjectStore, _ image: MetadataImage) async throws -> Bool
    {
        guard let keys = keys(image) else { return false }
        let page = try await store.list(prefix: keys.partitions, after: nil, limit: 1)
        return !page.objects.isEmpty || page.next != nil
    }

    private func hasClusterStore(_ image: MetadataImage) async throws -> Bool {
        guard let keys = keys(image), let id = image.clusterSetting(InternalSetting.remoteStoreID)
        else { return try await hasSegments(tiering, image) }
        return try await tiering.head(keys.identity(id)) != nil
    }

    /// Whether `--object-store` was set without a complete copy of the default store.
    ///
    /// A segment that has expired since the copy is not missing, so only those in a manifest count.
    private func hasUncopiedSegments(_ image: MetadataImage) async throws -> Bool {
        guard tiering.location != embedded.location, let keys = keys(image) else { return false }
        var sizes: [String: Int] = [:]
        try await embedded.forEachObject(prefix: keys.partitions) { sizes[$0.key] = $0.size }
        guard !sizes.isEmpty else { return false }
        try await tiering.forEachObject(prefix: keys.partitions) {
            if sizes[$0.key] == $0.size { sizes[$0.key] = nil }
        }
        let missing = Dictionary(grouping: sizes.keys.compactMap(keys.parse), by: \.group)
        for (group, segments) in missing where image.partition(of: group) != nil {
            var needed: Set<RemoteSegment.ID>?
            try await tiering.forEachObject(prefix: keys.manifests(of: group)) { object in
                guard keys.manifestName(object.key) != nil else { return }
                let manifest = try StoredManifest(try await tiering.get(object.key))
                needed = (needed ?? []).union(manifest.segments.map { id, _ in id })
            }
            if segments.contains(where: { needed?.contains($0.id) != false }) { return true }
        }
        return false
    }
}
