import MartletController
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups

/// The bytes that feature levels 14 and 16 store for the trash.
struct TrashFormatTests {
    private let deletion = TrashItem.Deletion(.topic, "a", at: 3, until: 4)
    private let stored: [UInt8] = [1, 1, 0x61, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0]

    @Test func commandsKeepTheirBytes() throws {
        func expect(_ change: TrashChange, _ parts: [UInt8]...) throws {
            let bytes = ByteSlice(parts.flatMap(\.self))
            #expect(ClusterRecord.trashChanged(change).command.body == bytes)
            #expect(try ClusterRecord(.changeTrash, decoding: bytes) == .trashChanged(change))
        }
        try expect(.deleted(deletion), [1], stored)
        try expect(.restored(TrashID(7), name: "a", existingName: "b"), [2, 7, 1, 0x61, 1, 0x62])
        try expect(.purged(TrashID(7)), [3, 7])
        try expect(.expired(TrashID(7)), [4, 7])
        try expect(.replaced(deletion, copy: "b"), [5], stored, [1, 0x62])
    }

    @Test func theSectionOfASnapshotKeepsItsBytes() {
        var controller = Controller()
        let id = TopicID(high: 0, low: 1)
        let topic = TopicCreation(name: "a", id: id, partitionCount: 1, replicationFactor: 1)
        _ = controller.apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        _ = controller.apply(.topicCreated(topic))
        _ = controller.apply(.trashChanged(.deleted(deletion)))
        let pinnedKeys: [UInt8] = [1, 3, 0x61, 0x7e, 0x31, 1, 0x61, 1]
        let section: [UInt8] = [1, 1, 1] + stored + pinnedKeys
        let bytes = controller.image.encoded.array
        #expect(Array(bytes.suffix(section.count)) == section)
    }

    @Test(arguments: [FeatureLevel.previousRelease, .safeDefaults])
    func onlyLevel16StoresTheLastHolderOfAName(level: FeatureLevel) throws {
        var controller = Controller()
        let node = NodeRecord(
            id: NodeID(1),
            name: "",
            peerAddress: "",
            clientURLs: [],
            level: level
        )
        let records: [ClusterRecord] = [
            .membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]), .nodeRegistered(node),
            .keyspaceCreated("a"), .trashChanged(.deleted(.init(.keyspace, "a", at: 3, until: 4))),
        ]
        for record in records { _ = controller.apply(record) }
        var section: [UInt8] = [1, 1, 1, 2]
        section += stored.dropFirst()
        section += level == .safeDefaults ? [0, 1, 1] : [0]
        let bytes = controller.image.encoded
        #expect(Array(bytes.array.suffix(section.count)) == section)
        #expect(try MetadataImage(decoding: bytes).trash == controller.image.trash)
    }

    @Test func theConditionOfARestoreKeepsItsBytes() throws {
        let record = ClusterRecord.withConditions(
            [.lastHolder(TrashID(7))],
            .trashChanged(.purged(TrashID(7)))
        )
        let bytes: [UInt8] = [1, 3, 7, 96, 2, 3, 7]
        #expect(record.command.body.array == bytes)
        #expect(try ClusterRecord(.withConditions, decoding: ByteSlice(bytes)) == record)
    }

    @Test func aDeletedTenantKeepsItsBytes() throws {
        let record = ClusterRecord.trashChanged(.deleted(.init(.tenant, "a", at: 3, until: 4)))
        let stored = [3] + stored.dropFirst()
        #expect(record.command.kind.rawValue == 110)
        #expect(record.command.body.array == [1] + stored)
        #expect(try ClusterRecord(.trashTenant, decoding: ByteSlice([1] + stored)) == record)

        var controller = Controller()
        let records: [ClusterRecord] = [
            .membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]),
            .tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"])),
            .tenancyChanged(.tenantCreated("a", admins: ["b"], regions: [], quotas: Quotas())),
            record,
        ]
        for record in records { _ = controller.apply(record) }
        let tenant: [UInt8] = [1, 0, 0, 0, 1, 0x61, 0, 1, 1, 0x62, 0, 0, 0, 0]
        let section: [UInt8] = [1, 1, 1] + stored + tenant + [0]
        let bytes = controller.image.encoded
        #expect(Array(bytes.array.suffix(section.count)) == section)
        #expect(try MetadataImage(decoding: bytes) == controller.image)
    }
}
