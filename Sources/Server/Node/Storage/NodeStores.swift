internal import MartletBackup
internal import MartletController
internal import MartletEtcdFront
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletRemote
internal import MartletStreams

/// Tells what a node's object stores hold, so that a change of members loses nothing unnoticed
/// (docs/design/membership.md).
struct NodeStores: Sendable {
    /// How the node's store for tiered records compares with another one.
    private enum Comparison { case complete, incomplete, unverified }

    /// Below the time for which the asking member waits.
    private static let timeout = Duration.milliseconds(3_500)

    /// A shared directory needs no listing, so a large one must not use up the timeout.
    private static let listingTimeMax = Duration.seconds(1)

    /// How long a request waits for digests; a survey makes up to three such requests in a row.
    private static let digestTimeMax = Duration.seconds(1)

    private let digests: ObjectDigests
    private let deadline = ContinuousClock.now + digestTimeMax
    private let tiering: any ObjectStore
    private let backups: any ObjectStore

    /// The default store, which keeps its objects after the node is given another one.
    private let embedded: DirectoryStore

    /// Which of the stores are not the default one.
    private let isConfigured: (tiering: Bool, backups: Bool)

    init(_ node: NodeConfiguration, digests: ObjectDigests = ObjectDigests()) throws(CLIError) {
        self.digests = digests
        isConfigured = (node.objectStore.isShared, node.backupStore.isShared)
        (tiering, backups) = (try node.objectStore.open(), try node.backupStore.open())
        embedded = DirectoryStore(
            root: "\(node.dataDirectory)/\(ObjectStoreSettings.embeddedFolder)"
        )
    }

    /// A call to a hung file system cannot be cancelled, so the timeout does not wait for it.
    static func inspector(of node: NodeConfiguration) -> StoreInspector {
        let digests = ObjectDigests()
        return { request, image, reply in
            let (results, sink) = AsyncStream.makeStream(of: StoreInventory.self)
            @Sendable func fail(_ problem: String) {
                var inventory = StoreInventory()
                inventory.problem = problem
                sink.yield(inventory)
            }
            let work = Task {
                do {
                    sink.yield(
                        try await NodeStores(node, digests: digests).inventory(request, image)
                    )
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
        case .held: found = try await holdings(image, withDigests: false)
        case .heldWithDigests: found = try await holdings(image, withDigests: true)
        case .tiered(let held):
            guard let keys = keys(image), try await hasClusterStore(image) else { break }
            if await isShared(tiering, keys.probe, with: held) {
                found.contents = [.tiered]
                break
            }
            switch try await compare(with: held.tiered, image) {
            case .incomplete: break
            case _ where !held.tiered.isComplete:
                found.problem = "its store is a copy that is too large to compare"
            case .unverified: found.contents = [.unverifiedTiered]
            case .complete: found.contents = [.tiered]
            }
        case .backups(let held):
            if await isShared(backups, BackupRepository.probe, with: held) {
                found.backups = held.backups
            } else {
                found = try await intactBackups(among: held.backups)
            }
        case .backupStore:
            let ids = image.clusterSetting(KnownStores.setting) ?? ""
            guard let id = KnownStores([KnownStores.setting: ids]).identity(of: repository) else {
                break
            }
            // A bucket is on no member, even while it does not answer.
            let isThere = backups is DirectoryStore ? try await repository.hasIdentity(id) : true
            if isThere { found.contents = [.backupStore] }
        case .defaultStore:
            // A tiered topic without objects could upload until the new member is committed.
            let isTiered: Bool = image.topics.contains {
                TopicSettings($0.settings, defaults: TopicSettings()).remote.isEnabled
            }
            if isTiered, !isConfigured.tiering { found.contents = [.tiered] }
            if !isConfigured.backups { found.backups = try await repository.ids() }
        }
        found.backups = Set(found.backups).sorted().suffix(StoreInventory.backupsMax)
        return found
    }

    private func intactBackups(among ids: [String]) async throws -> StoreInventory {
        var found = StoreInventory()
        try await BackupRepository(backups).forEachComplete(among: ids) { id, objects in
            guard
                let read = try await digests.digests(
                    of: objects.map(\.info),
                    in: backups,
                    until: deadline
                )
            else {
                found.contents = [.unverifiedBackups]
                return
            }
            if objects.allSatisfy({ read[$0.info.key] == UInt64($0.sha256.prefix(16), radix: 16) })
            {
                found.backups.append(id)
            }
        }
        return found
    }

    /// Nil also after a failed read, which leaves the copy unverified.
    private func tieredDigests(
        of objects: [ObjectInfo],
        in store: any ObjectStore
    ) async -> [String: UInt64]? {
        try? await digests.digests(of: objects, in: store, until: deadline)
    }

    /// A store that cannot take the probe, as when it is full, is compared like a copy.
    private func holdings(_ image: MetadataImage, withDigests: Bool) async throws -> StoreInventory
    {
        var held = StoreInventory()
        held.probe = ByteSlice("\(UInt64.random(in: 0...UInt64.max))\n")
        if tiering is DirectoryStore, let keys = keys(image), try await hasSegments(tiering, image)
        {
            held.contents.append(.tiered)
            held.tiered = try await listSegments(keys, withDigests: withDigests)
            try? await tiering.put(keys.probe, held.probe)
        }
        switch try await compareWithDefaultStore(image) {
        case .incomplete: held.contents.append(.uncopiedTiered)
        case .unverified: held.contents.append(.unverifiedTiered)
        case .complete: break
        }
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

    private func listSegments(_ keys: RemoteKeys, withDigests: Bool) async throws -> TieredListing {
        var (listing, objects) = (TieredListing(), [ObjectInfo]())
        let deadline = ContinuousClock.now + Self.listingTimeMax
        var after: String?
        repeat {
            let room = TieredListing.objectsMax - listing.sizes.count
            let page = try await tiering.list(prefix: keys.partitions, after: after, limit: room)
            for object in page.objects { listing.sizes[object.key] = object.size }
            objects += page.objects
            after = page.next
        } while after != nil && listing.sizes.count < TieredListing.objectsMax && .now < deadline
        listing.isComplete = after == nil
        if withDigests { listing.digests = await tieredDigests(of: objects, in: tiering) }
        return listing
    }

    /// Finds out whether `--object-store` was set without a complete copy of the default store.
    private func compareWithDefaultStore(_ image: MetadataImage) async throws -> Comparison {
        guard tiering.location != embedded.location, let keys = keys(image) else {
            return .complete
        }
        var (listing, objects) = (TieredListing(), [ObjectInfo]())
        try await embedded.forEachObject(prefix: keys.partitions) { objects.append($0) }
        for object in objects { listing.sizes[object.key] = object.size }
        listing.digests = await tieredDigests(of: objects, in: embedded)
        return try await compare(with: listing, image)
    }

    private func compare(
        with other: TieredListing,
        _ image: MetadataImage
    ) async throws -> Comparison {
        guard !other.sizes.isEmpty, let keys = keys(image) else { return .complete }
        var copies: [ObjectInfo] = []
        try await tiering.forEachObject(prefix: keys.partitions) {
            if other.sizes[$0.key] == $0.size { copies.append($0) }
        }
        let absent = Set(other.sizes.keys).subtracting(copies.map(\.key))
        if try await needsAny(of: Array(absent), keys, image) { return .incomplete }
        guard other.isComplete, let own = await tieredDigests(of: copies, in: tiering),
            let expected = other.digests
        else { return .unverified }
        let different = own.keys.filter { own[$0] != expected[$0] }
        return try await needsAny(of: different, keys, image) ? .incomplete : .complete
    }

    /// Whether the node's store needs one of these objects.
    ///
    /// A segment that a later manifest omits has expired since the copy.
    private func needsAny(
        of objects: [String],
        _ keys: RemoteKeys,
        _ image: MetadataImage
    ) async throws -> Bool {
        let missing = Dictionary(grouping: objects.compactMap(keys.parse), by: \.group)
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
