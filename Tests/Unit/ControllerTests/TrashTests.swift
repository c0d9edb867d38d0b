import MartletController
import MartletModel
import Testing

struct TrashTests {
    private var controller = Controller()
    private var image: MetadataImage { controller.image }
    private var names: [String] { image.topics.map(\.name) }

    init() {
        let members = (1...3).map { MemberRecord(id: NodeID($0), peerURLs: ["http://n\($0):1"]) }
        apply(.membersFounded(members))
        apply(.keyspaceCreated("default"))
    }

    /// Expects the record to be accepted, or else to be refused without a change.
    private mutating func apply(_ record: ClusterRecord, refusal: MetadataRefusal? = nil) {
        let before = controller
        var found: MetadataRefusal?
        if case .refused(let reason) = controller.apply(record) { found = reason }
        #expect(found == refusal)
        #expect(found == nil || controller == before)
        for tenant in image.tenancy.tenants where image.trash.items.count < 10 {
            let live = image.topics(of: tenant).flatMap(\.partitions)
            let all = image.topics(of: tenant, includingDeleted: true).flatMap(\.partitions)
            #expect(image.partitionCount(of: tenant) == live.count)
            #expect(image.topicTotals[tenant].replicas == all.flatMap(\.replicas).count)
            #expect(image.keyspaceTotals[tenant].quotaCount == image.keyspaces(of: tenant).count)
            #expect(image.trash.count(of: tenant) == image.trash.items(of: tenant).count)
        }
    }

    private mutating func create(_ name: String) {
        let id = TopicID(high: 1, low: image.lastGroup.number)
        apply(
            .topicCreated(
                TopicCreation(name: name, id: id, partitionCount: 2, replicationFactor: 2)
            )
        )
    }

    private mutating func delete(
        _ name: String,
        _ kind: TrashItem.Kind = .topic,
        refusal: MetadataRefusal? = nil
    ) {
        let deletion = TrashItem.Deletion(kind, name, at: 1, until: 2)
        apply(.trashChanged(.deleted(deletion)), refusal: refusal)
    }

    private mutating func restore(
        _ id: UInt64,
        as name: String,
        existing: String? = nil,
        refusal: MetadataRefusal? = nil
    ) {
        let change = TrashChange.restored(TrashID(id), name: name, existingName: existing)
        apply(.trashChanged(change), refusal: refusal)
    }

    private mutating func register(capacity: Int? = nil) {
        for id in (1...3).map({ NodeID($0) }) {
            var node = NodeRecord(id: id, name: "", peerAddress: "", clientURLs: [], level: .newest)
            node.replicaCapacity = capacity
            apply(.nodeRegistered(node))
        }
    }

    private mutating func create(
        tenant: String,
        storage: UInt64? = nil,
        refusal: MetadataRefusal? = nil
    ) {
        var quotas = Quotas()
        quotas[.storageBytes] = storage.map { .init($0) }
        apply(.tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"])))
        let creation = TenancyChange.tenantCreated(tenant, admins: [], regions: [], quotas: quotas)
        apply(.tenancyChanged(creation), refusal: refusal)
    }

    /// The names of the items that are purged early if every partition has 100 bytes.
    private func purges(
        full: [NodeID] = [],
        shortage: Int = 0,
        down: [NodeID] = [],
        lacksMemory: Bool = false,
        freeBytes: Int = 0,
        lastGroups: [TrashID: GroupID] = [:]
    ) -> [String] {
        let groups = image.topics.flatMap(\.partitions).map(\.group) + image.keyspaces.map(\.group)
        let sizes = Dictionary(uniqueKeysWithValues: groups.map { ($0, 100) })
        let node = image.topics.first?.partitions[0].replicas[0] ?? NodeID(1)
        return TrashPressure(image, sizes: sizes, lastGroups: lastGroups)
            .purges(
                disk: (node, freeBytes),
                fullNodes: full.map { ($0, shortage) },
                downNodes: down
            ) {
                lacksMemory && image.keyspace(of: $0) != nil
            }
            .map(\.item.storedName)
    }

    @Test mutating func aDeletedTenantIsHiddenAndReturnsWithItsOwnTrash() throws {
        create(tenant: "acme")
        create("acme/a")
        delete("acme/a")
        create("acme/a")
        let (tenant, before) = (try #require(image.tenancy[name: "acme"]), image)
        delete("default", .tenant, refusal: .tenancy(.defaultTenant))
        delete("acme", .tenant)
        #expect(names == ["acme/a~1", "acme/a~2"] && image.tenancy[tenant.id] == nil)
        #expect(image.identity(ofLogin: "acme/alice") == nil)
        create(tenant: "acme", refusal: .tenancy(.tenantInTrash("acme")))
        restore(1, as: "a", refusal: .notInTrash(TrashID(1)))
        restore(2, as: "acme")
        #expect(image.tenancy[tenant.id] == tenant && image.keyspaces == before.keyspaces)
        #expect(image.topics.map(\.coordinatorKey) == before.topics.map(\.coordinatorKey))
        #expect(names == ["acme/a", "acme/a~1"] && image.trash.items.count == 1)
        delete("acme", .tenant)
        apply(.trashChanged(.expired(TrashID(3))))
        #expect(names.isEmpty && image.trash.items.isEmpty && image.keyspaces.count == 1)
        create(tenant: "acme")
        #expect(image.tenancy[name: "acme"]?.id != tenant.id)
    }

    @Test mutating func aFullDiskPurgesTheOldestItemsOfTheLargestTrash() {
        create(tenant: "acme")
        for name in ["a", "acme/b", "acme/c", "acme/d"] {
            create(name)
            delete(name)
        }
        let node = image.topics[0].partitions[0].replicas[0]
        #expect(purges().isEmpty && purges(full: [node]) == ["acme/b~2"])
        apply(.deletionPaused("test", topic: nil))
        #expect(purges(full: [node]).isEmpty)
    }

    @Test mutating func aFullDiskSparesWhatIsNegligibleAndTakesTenantsLast() {
        create(tenant: "acme")
        for name in ["a", "acme/b", "acme/c", "acme/d"] { create(name) }
        delete("acme", .tenant)
        delete("a")
        let node = image.topics[0].partitions[0].replicas[0]
        #expect(purges(full: [node]) == ["a~2"])
        #expect(purges(full: [node], shortage: 16 * 200).map { $0.hasPrefix("acme") } == [true])
        #expect(purges(full: [node], shortage: 10 << 30).isEmpty)
    }

    @Test mutating func aQuotaOrALackOfMemoryPurgesOnlyWhatHelps() {
        create(tenant: "acme", storage: 300)
        for name in ["a", "acme/b", "acme/c"] {
            create(name)
            delete(name)
        }
        #expect(purges(lacksMemory: true).isEmpty)
        create("acme/d")
        create("acme/large")
        #expect(purges().isEmpty)
        delete("acme/d")
        apply(.keyspaceCreated("e"))
        delete("e", .keyspace)
        #expect(purges() == ["acme/b~2"] && purges(lacksMemory: true) == ["e~5", "acme/b~2"])
        #expect(purges(freeBytes: 400).isEmpty && purges(freeBytes: .max).isEmpty)
    }

    @Test mutating func aRemovalPurgesWhatItCannotRebuild() {
        register()
        create("a")
        let node = image.topics[0].partitions[0].replicas[0]
        #expect(!image.groupsWithoutMajority(on: node, down: [node]).isEmpty)
        delete("a")
        #expect(purges(down: [node]).isEmpty)
        apply(.withLiveness(down: [node], .memberRemoval(node, .begin)))
        #expect(purges(down: [node]) == ["a~1"])
    }

    @Test mutating func aCreationPurgesOnlyIfThatMakesItFit() {
        create(tenant: "acme")
        for name in ["acme/a", "b", "c"] {
            create(name)
            delete(name)
        }
        register(capacity: image.replicaCount(on: NodeID(1)))
        let room = TrashRoom(image, of: .default)
        let counts = [1, 4, 5].map { count in
            let id = TopicID(high: 2, low: 0)
            let topic = TopicCreation(
                name: "d",
                id: id,
                partitionCount: count,
                replicationFactor: 3
            )
            return room.items(toPurgeFor: .topicCreated(topic)).count
        }
        #expect((1...2).contains(counts[0]) && counts[1...] == [3, 0])
    }

    @Test mutating func aLimitPurgesADeletedTenantOnlyIfNothingElseHelps() {
        create("a")
        delete("a")
        create(tenant: "acme")
        let tenant = image.tenancy.lastID
        let settings = [TopicSetting(name: "a", value: "1")]
        let records = (0...GroupConfig.countMax).map {
            let group = $0 == 0 ? tenant.qualify(id: "g") : ByteSlice("g\($0)")
            return ClusterRecord.groupConfigured(
                GroupConfig(group: group, settings: settings),
                removed: []
            )
        }
        for record in records.dropLast() { _ = controller.apply(record) }
        delete("acme", .tenant)
        let items = TrashRoom(image, of: .default).items(toPurgeFor: records[GroupConfig.countMax])
        #expect(items.map(\.storedName) == ["acme~2"])
    }

    @Test mutating func aRestoreSwapsNamesAndKeepsIdentities() {
        create("a")
        let old = image.topics[0]
        delete("a")
        #expect(image.topics(of: image.tenancy.defaultTenant).isEmpty)
        create("a")
        let new = image.topics[0]
        #expect(new.coordinatorKey != old.coordinatorKey)
        restore(1, as: "a", refusal: .topicExists("a"))
        restore(1, as: "a", existing: "a", refusal: .topicExists("a"))
        restore(1, as: "x/a", refusal: .topicNameMalformed("x/a"))
        restore(1, as: "a", existing: "b")
        #expect(names == ["a", "b"])
        #expect(image.topics.map(\.partitions) == [old.partitions, new.partitions])
        #expect(image.topics.map(\.coordinatorKey) == [old.coordinatorKey, new.coordinatorKey])
    }

    @Test mutating func expiryIsFencedByIdentityAndByThePause() {
        create("a")
        delete("a")
        restore(1, as: "a")
        delete("a")
        apply(.trashChanged(.expired(TrashID(1))), refusal: .notInTrash(TrashID(1)))
        for topic in [nil, "a~2"] {
            apply(.deletionPaused("test", topic: topic))
            apply(.trashChanged(.expired(TrashID(2))))
            #expect(names == ["a~2"])
            apply(.deletionResumed(topic: topic))
        }
        #expect(image.deletionPause(of: image.topics[0]) != nil)
        apply(.trashChanged(.expired(TrashID(2))))
        #expect(names.isEmpty && image.trash.items.isEmpty)
    }

    @Test mutating func aDeletedTopicLeavesARemovedNode() {
        create("a")
        delete("a")
        let node = image.topics[0].partitions[0].replicas[0]
        apply(.memberRemoved(node))
        let replicas = image.topics[0].partitions.flatMap(\.replicas)
        #expect(replicas.count == 4 && !replicas.contains(node))
    }

    @Test mutating func reservedKeyspaceNamesStayAsTheyAre() {
        delete("default", .keyspace, refusal: .defaultKeyspaceStays)
        apply(.keyspaceCreated("a"))
        delete("a", .keyspace)
        delete("a~1", .keyspace, refusal: .keyspaceNotFound("a~1"))
        restore(1, as: "default", existing: "b", refusal: .defaultKeyspaceStays)
        restore(1, as: "__martlet_flags", refusal: .nameMalformed("__martlet_flags"))
    }

    private var lastHolders: [String] {
        image.trash.items.filter(image.trash.isLastHolder).map(\.storedName)
    }

    @Test mutating func aKeyspaceIsItsNamesLastHolderUntilAnotherTakesIt() {
        apply(.keyspaceCreated("early"))
        delete("early", .keyspace)
        register()
        for name in ["created", "restored", "aside", "kept", "source"] {
            apply(.keyspaceCreated(name))
            delete(name, .keyspace)
        }
        create("kept")
        delete("kept")
        #expect(lastHolders == ["created~2", "restored~3", "aside~4", "kept~5", "source~6"])

        apply(.keyspaceCreated("created"))
        apply(.keyspaceDropped("created"))
        restore(6, as: "restored")
        restore(1, as: "restored", existing: "aside")
        apply(.keyspaceCreated("copy"))
        let replacement = TrashItem.Deletion(.keyspace, "restored", at: 1, until: 2)
        apply(.trashChanged(.replaced(replacement, copy: "copy")))
        #expect(lastHolders == ["kept~5"])

        let change = TrashChange.restored(TrashID(2), name: "created", existingName: nil)
        apply(
            .withConditions([.lastHolder(TrashID(2))], .trashChanged(change)),
            refusal: .conditionFailed
        )
        apply(.withConditions([.lastHolder(TrashID(5))], .trashChanged(.purged(TrashID(5)))))
        #expect(image.trash == Trash(items: Array(image.trash.items), lastID: image.trash.lastID))
    }

    @Test mutating func aFullTrashRefusesTheDeletionUntilLevel16() {
        let limit = ControllerLimits.trashItemsOfTenantMax
        var lastGroups: [TrashID: GroupID] = [:]
        for count in 0...limit {
            apply(.keyspaceCreated("a"))
            lastGroups[TrashID(UInt64(count + 1))] = image.lastGroup
            delete("a", .keyspace, refusal: count == limit ? .trashFull(limit: limit) : nil)
        }
        register()
        delete("a", .keyspace)
        #expect(purges(lastGroups: lastGroups) == ["a~1"])
        // Had they all existed before the first deletion, none would displace another.
        #expect(purges(lastGroups: lastGroups.mapValues { _ in image.lastGroup }).isEmpty)
    }

    @Test mutating func aTenantsTrashIsBoundByItsQuotaAndGoesWithIt() {
        var quotas = Quotas()
        quotas[.partitions] = 2
        apply(.tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"])))
        apply(.tenancyChanged(.tenantCreated("acme", admins: [], regions: [], quotas: quotas)))
        create("acme/a")
        delete("acme/a")
        create("acme/a")
        restore(1, as: "a", existing: "b", refusal: .tenancy(.quotaExceeded(.partitions, limit: 2)))
        apply(.tenancyChanged(.tenantDeleted("acme")))
        #expect(names.isEmpty && image.trash.items.isEmpty)
    }
}
