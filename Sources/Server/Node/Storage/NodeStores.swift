internal import MartletBackup
internal import MartletBytes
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

    /// A shared directory needs no listing, so a large one must not use up the timeout.
    private static let listingTimeMax = Duration.seconds(1)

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
        case .held: found = try await holdings(image)
        case .tiered(let held):
            guard let keys = keys(image), try await hasClusterStore(image) else { break }
            if await !isShared(tiering, keys.probe, with: held) {
                if try await lacksSegments(among: held.tiered.sizes, image) { break }
                guard held.tiered.isComplete else {
                    found.problem = "its store is a copy that is too large to compare"
                    break
                }
            }
            found.contents = [.tiered]
        case .backups(let held):
            let isSame = await isShared(backups, BackupRepository.probe, with: held)
            found.backups =
                isSame ? held.backups : try await repository.completeIDs(among: held.backups)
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

    /// A store that cannot take the probe, as when it is full, is compared like a copy.
    private func holdings(_ image: MetadataImage) async throws -> StoreInventory {
        var held = StoreInventory()
        held.probe = ByteSlice("\(UInt64.random(in: 0...UInt64.max))\n")
        if tiering is DirectoryStore, let keys = keys(image), try await hasSegments(tiering, image)
        {
            held.contents.append(.tiered)
            held.tiered = try await listSegments(keys)
            try? await tiering.put(keys.probe, held.probe)
        }
        if try await hasUncopiedSegments(image) { held.contents.append(.uncopiedTiered) }
        let local = try await BackupRepository(embedded).ids()
        held.backups = local
        if backups is DirectoryStore { held.backups += try await BackupRepository(backups).ids() }
        // Sharing the backup store proves nothing about the backups in the data directory.
        if local.isEmpty, !held.backups.isEmpty {
            try? await backups.put(BackupRepository.probe, held.probe)
        }
        return held
    }

    private func isShared(
        _ store: any ObjectStore,
        _ key: String,
        with held: StoreInventory
    ) async -> Bool {
        guard !held.probe.isEmpty else { return false }
        return (try? await store.get(key)) == held.probe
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

    private func listSegments(_ keys: RemoteKeys) async throws -> TieredListing {
        var listing = TieredListing()
        let deadline = ContinuousClock.now + Self.listingTimeMax
        var after: String?
        repeat {
            let room = TieredListing.objectsMax - listing.sizes.count
            let page = try await tiering.list(prefix: keys.partitions, after: after, limit: room)
            for object in page.objects { listing.sizes[object.key] = object.size }
            after = page.next
        } while after != nil && listing.sizes.count < TieredListing.objectsMax && .now < deadline
        listing.isComplete = after == nil
        return listing
    }

    /// Whether `--object-store` was set without a complete copy of the default store.
    private func hasUncopiedSegments(_ image: MetadataImage) async throws -> Bool {
        guard tiering.location != embedded.location, let keys = keys(image) else { return false }
        var sizes: [String: Int] = [:]
        try await embedded.forEachObject(prefix: keys.partitions) { sizes[$0.key] = $0.size }
        return try await lacksSegments(among: sizes, image)
    }

    /// Whether the node's store lacks one of another store's objects, given as sizes by key.
    ///
    /// A segment that a later manifest omits has expired since the copy, and is not missing.
    private func lacksSegments(
        among objects: [String: Int],
        _ image: MetadataImage
    ) async throws -> Bool {
        guard !objects.isEmpty, let keys = keys(image) else { return false }
        var sizes = objects
        try await tiering.forEachObject(prefix: keys.partitions) {
            if sizes[$0.key] == $0.size { sizes[$0.key] = nil }
        }
        let missing = Dictionary(grouping: sizes.keys.compactMap(keys.parse), by: \.group)
        for (group, segments) in missing where image.partition(of: group) != nil {
            var (needed, generation) = (Set<RemoteSegment.ID>(), UInt64(0))
            try await tiering.forEachObject(prefix: keys.manifests(of: group)) { object in
                guard let name = keys.manifestName(object.key) else { return }
                let manifest = try StoredManifest(try await tiering.get(object.key))
                needed.formUnion(manifest.segments.map { id, _ in id })
                generation = max(generation, name.generation)
            }
            if segments.contains(where: { needed.contains($0.id) || $0.id.generation >= generation }
            ) {
                return true
            }
        }
        return false
    }
}
