internal import MartletController
internal import MartletModel

/// A `MetadataImage` with its indexed tables as the plain lists that a snapshot stores.
struct StoredMetadata {
    struct Item {
        var item: TrashItem

        /// The tenant's record if the item is a tenant; otherwise empty.
        var tenants: [TenantRecord] = []
    }

    struct PinnedKey {
        let topic: String
        let key: String
        let renameCount: UInt64
    }

    typealias Tenure = CacheOwnership.Tenure

    /// Only the parts that no other property has are stored.
    var image: MetadataImage
    var keyspaces: [KeyspaceRecord]
    var topics: [TopicRecord]

    /// Of the partitions and coordinators that are moving or have moved.
    var moves: [(GroupID, ReplicaMoves)]
    var users: (seed: ByteSlice, records: [UserRecord])
    var placement: (isEnabled: Bool, state: PlacementState)
    var tenancy: (version: UInt64, isRequired: Bool, lastID: TenantID, tenants: [TenantRecord])
    var cache: (epoch: UInt64, members: [NodeID], owners: [Tenure], departed: [Tenure])
    var trash: (lastID: TrashID, items: [Item], lastHolders: [TrashID])
    var pinnedKeys: [PinnedKey]

    init(_ image: MetadataImage) {
        let (tenancy, cache, trash) = (image.tenancy, image.cache, image.trash)
        self.image = image
        keyspaces = Array(image.keyspaces)
        topics = Array(image.topics)
        moves = (topics.flatMap(\.partitions) + image.coordinators)
            .filter { $0.moves != ReplicaMoves() }.map { ($0.group, $0.moves) }
        users = (image.users.seed, image.users.users)
        placement = (image.isPlacementEnabled, image.placement ?? PlacementState())
        self.tenancy = (
            tenancy.version, tenancy.requiresAuthentication, tenancy.lastID, Array(tenancy.tenants)
        )
        self.cache = (cache.epoch, cache.members, cache.owners, cache.departed)
        self.trash = (
            trash.lastID,
            trash.items.map { Item(item: $0, tenants: image.tenant(in: $0).map { [$0] } ?? []) },
            trash.items.filter(trash.isLastHolder).map(\.id)
        )
        pinnedKeys = image.topicsWithPinnedKeys.map {
            PinnedKey(topic: $0.name, key: $0.coordinatorKey, renameCount: $0.renameCount)
        }
    }

    var hasTaggedFields: Bool {
        let tenants = tenancy.tenants + trash.items.flatMap(\.tenants)
        let lists: [[TaggedFields]] = [
            [image.tagged], image.nodes.map(\.tagged), image.members.map(\.tagged),
            keyspaces.map(\.tagged), topics.map(\.tagged), users.records.map(\.tagged),
            image.groupConfigs.map(\.tagged), tenants.map(\.tagged),
        ]
        return lists.joined().contains { !$0.isEmpty }
    }

    /// Builds the tables of what was read, and checks that its parts agree.
    func restored() throws(DecodeError) -> MetadataImage {
        guard Set(keyspaces.map(\.group)).count == keyspaces.count else {
            throw .malformed("two keyspaces share a group")
        }
        var image = image
        image.nodes.sort { $0.id < $1.id }
        image.members.sort { $0.id < $1.id }
        image.groupConfigs.sort { $0.group < $1.group }
        for var keyspace in keyspaces {
            let group = keyspace.group
            keyspace.placed?.group = group
            image.put(keyspace)
        }
        for topic in topics { image.put(topic) }
        image.restore(Dictionary(moves) { $1 })
        image.users = UserTable(users: users.records, seed: users.seed)
        image.placement = placement.isEnabled ? placement.state : nil
        image.tenancy = Tenancy(
            requiresAuthentication: tenancy.isRequired,
            tenants: tenancy.tenants,
            lastID: tenancy.lastID,
            version: tenancy.version
        )
        guard tenancy.version > 0 || image.tenancy == Tenancy() else {
            throw .malformed("the tenants have changed, but their version is zero")
        }
        image.cache = CacheOwnership(
            epoch: cache.epoch,
            members: cache.members,
            owners: cache.owners,
            departed: cache.departed
        )
        try restoreTrash(of: &image)
        return image
    }

    private func restoreTrash(of image: inout MetadataImage) throws(DecodeError) {
        for entry in trash.items {
            let item = entry.item
            let isKnown =
                entry.tenants.first.map {
                    $0.name == item.deletion.name && image.tenancy[$0.id] == nil
                        && image.tenancy[name: $0.name] == nil
                } ?? image.contains(item.deletion.kind, named: item.storedName)
            guard item.id <= trash.lastID, isKnown else {
                throw .malformed("the trash has an unknown item")
            }
        }
        guard trash.lastHolders.count <= trash.items.count else {
            throw .malformed("the trash has more last holders than items")
        }
        guard Set(pinnedKeys.map(\.key)).count == pinnedKeys.count else {
            throw .malformed("two topics share a coordinator key")
        }
        for pinned in pinnedKeys {
            guard var topic = image.topic(named: pinned.topic) else {
                throw .malformed("an unknown topic has a coordinator key")
            }
            topic.pinnedKey = pinned.key
            topic.renameCount = pinned.renameCount
            image.put(topic)
        }
        image.trash = Trash(
            items: trash.items.map(\.item),
            lastID: trash.lastID,
            lastHolders: Set(trash.lastHolders)
        )
        image.tenancy.deleted = SortedRecords(
            trash.items.flatMap(\.tenants).map(DeletedTenant.init)
        )
    }
}
