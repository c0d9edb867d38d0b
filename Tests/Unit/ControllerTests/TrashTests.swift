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

    @Test mutating func aFullTrashRefusesTheDeletion() {
        let limit = ControllerLimits.trashItemsOfTenantMax
        for count in 0...limit {
            apply(.keyspaceCreated("a"))
            delete("a", .keyspace, refusal: count == limit ? .trashFull(limit: limit) : nil)
        }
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
