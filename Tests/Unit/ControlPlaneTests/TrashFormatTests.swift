import MartletBytes
import MartletController
import MartletModel
import Testing

@testable import MartletControlPlane

/// The bytes that feature level 14 stores for the trash.
struct TrashFormatTests {
    private let deletion = TrashItem.Deletion(.topic, "a", at: 3, until: 4)
    private let stored: [UInt8] = [1, 1, 0x61, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0]

    @Test func commandsKeepTheirBytes() throws {
        func expect(_ change: TrashChange, _ parts: [UInt8]...) throws {
            let bytes = ByteSlice(parts.flatMap(\.self))
            #expect(ControlRecordCodec.encode(.trashChanged(change)) == bytes)
            #expect(try ControlRecordCodec.decode(.changeTrash, bytes) == .trashChanged(change))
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
        let bytes = ControlRecordCodec.encode(controller.image).array
        #expect(Array(bytes.suffix(section.count)) == section)
    }
}
