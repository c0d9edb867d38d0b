import MartletController
import MartletGroups
import MartletModel
import Testing

struct CacheCodecTests {
    private let image: MetadataImage

    init() {
        var controller = Controller()
        let members = [1, 2].map { MemberRecord(id: NodeID($0), peerURLs: ["http://a:\($0)"]) }
        _ = controller.apply(.membersFounded(members))
        for change in [CacheChange.joined(NodeID(1)), .joined(NodeID(2)), .left(NodeID(1))] {
            _ = controller.apply(.cacheChanged(change))
        }
        image = controller.image
    }

    @Test func aSnapshotWithoutTenantsOrPlacementKeepsTheOwners() throws {
        #expect(try MetadataImage(decoding: image.encoded) == image)
    }

    /// The section as level 10 stores it: the epoch, the members, the departed nodes and the owners.
    @Test func theStoredFormatStays() {
        func node(_ id: UInt8) -> [UInt8] { [id, 0, 0, 0, 0, 0, 0, 0] }
        var section: [UInt8] = [3, 1]
        section += node(2) + [1]
        section += node(1) + [3]
        for partition in 0..<256 { section += node(2) + [partition < 128 ? 3 : 2] }
        #expect(Array(image.encoded.array.suffix(section.count)) == section)
    }
}
