import MartletController
import MartletCryptography
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups

@Suite struct CommandTests {
    private let header = CommandHeader(
        kind: .createTopic,
        origin: NodeID(.max),
        sequence: 7 << 40,
        time: GroupTime(1 << 53)
    )

    @Test func aPayloadIsTheHeaderAndTheRequestAsItCame() throws {
        let payload = ByteSlice("request").withUnsafeBytes { header.payload($0) }
        #expect(try CommandHeader(decoding: payload) == header)
        #expect(CommandHeader.body(of: payload) == "request")
        #expect(payload.count == CommandHeader.byteCount + 7)
    }

    /// Only where it counts is it there: older versions do not know it.
    @Test func aLoginFollowsTheHeader() throws {
        var header = header
        header.login = Login(.max)
        let payload = ByteSlice("request").withUnsafeBytes { header.payload($0) }
        #expect(try CommandHeader(decoding: payload) == header)
        #expect(CommandHeader.body(of: payload) == "request")
        #expect(payload.count == CommandHeader.byteCount + 8 + 7)
        #expect(throws: DecodeError.truncated) {
            try CommandHeader(decoding: payload[0..<CommandHeader.byteCount + 7])
        }
    }

    @Test func prefixesFollowTheLogin() throws {
        let login: [UInt8] = [0xFE, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF]
        let fixture = login + [5, 0, 0, 0, 1, 0x61, 2, 0x62, 0x63] + "request".utf8
        var header = header
        (header.login, header.prefixes) = (.server, ["a", "bc"])
        let payload = header.payload(ByteSlice("request"))
        #expect(payload[CommandHeader.byteCount..<payload.count].array == fixture)
        #expect(CommandHeader.hasPrefixes(payload) && CommandHeader.body(of: payload) == "request")
        #expect(try CommandHeader(decoding: payload) == header)
        for length in 0..<payload.count - 7 {
            #expect(throws: DecodeError.self) { try CommandHeader(decoding: payload[0..<length]) }
            #expect(CommandHeader.body(of: payload[0..<length]) == .empty)
        }
    }

    @Test func aHeaderCutShortIsTruncated() {
        let payload = ByteSlice("request").withUnsafeBytes { header.payload($0) }
        for length in 0..<CommandHeader.byteCount {
            #expect(throws: DecodeError.truncated) {
                try CommandHeader(decoding: payload[0..<length])
            }
            #expect(CommandHeader.body(of: payload[0..<length]) == .empty)
        }
    }

    /// Sums with a time from outside must not overflow, on every node that applies the entry.
    @Test(arguments: [Int64(-1), (1 << 53) + 1, .max])
    func aTimeOutOfThisWorldIsMalformed(time: Int64) {
        var header = header
        header.time = GroupTime(time)
        let payload = ByteSlice("request").withUnsafeBytes { header.payload($0) }
        #expect(throws: DecodeError.malformed("group time \(time) is out of range")) {
            try CommandHeader(decoding: payload)
        }
    }

    @Test func anUnknownKindHasNoLevel() {
        #expect(CommandCatalog()[CommandKind(100)] == nil)
        #expect(CommandCatalog()[.createTopic] == .previousRelease)
    }

    @Test(arguments: SampleMetadata.commands)
    func aControlRecordReadsBackAsWritten(record: ClusterRecord) throws {
        let bytes = record.command.body
        #expect(try ClusterRecord(record.command.kind, decoding: bytes) == record)
        // The first release's registrations end after the rack.
        var whole: [Int] = []
        if case .nodeRegistered = record { whole = [bytes.count - 4] }
        for length in 0..<bytes.count where !whole.contains(length) {
            #expect(throws: DecodeError.self) {
                try ClusterRecord(record.command.kind, decoding: bytes[0..<length])
            }
        }
    }
}

@Suite struct ImageCodecTests {
    @Test func theTrashReadsBackAsWritten() throws {
        var controller = Controller()
        _ = controller.apply(.membersFounded([MemberRecord(id: NodeID(1), peerURLs: [])]))
        for number: UInt64 in 1...2 {
            let id = TopicID(high: 0, low: number)
            let topic = TopicCreation(name: "a", id: id, partitionCount: 2, replicationFactor: 1)
            _ = controller.apply(.topicCreated(topic))
            _ = controller.apply(.keyspaceCreated("a"))
            for kind in [TrashItem.Kind.topic, .keyspace] {
                let deletion = TrashItem.Deletion(kind, "a", at: 1, until: 2)
                #expect(controller.apply(.trashChanged(.deleted(deletion))) == .trashChanged)
            }
        }
        let bytes = controller.image.encoded
        #expect(try MetadataImage(decoding: bytes) == controller.image)
    }

    private func image() -> MetadataImage {
        var controller = Controller()
        let members = (1...3).map { MemberRecord(id: NodeID($0), peerURLs: ["http://a:\($0)"]) }
        _ = controller.apply(.membersFounded(members))
        _ = controller.apply(.memberAdded(MemberRecord(id: NodeID(4), peerURLs: ["http://a:4"])))
        for id in 1...4 as ClosedRange<UInt64> {
            var node = NodeRecord(
                id: NodeID(id),
                name: "n\(id)",
                peerAddress: "a:\(id)",
                clientURLs: [],
                kafkaAddress: "a:909\(id)",
                rack: id == 1 ? "" : "zone-\(id)",
                level: id == 4 ? .previousRelease : .newest
            )
            if id == 2 { node.kafkaEndpoints = [KafkaEndpoint(name: "a", address: "a:9092")] }
            _ = controller.apply(.nodeRegistered(node))
        }
        let partitions = TopicSetting(name: "num.partitions", value: "3")
        _ = controller.apply(.clusterConfigured(ClusterConfigChange(settings: [partitions])))
        _ = controller.apply(.memberRemoved(NodeID(4)))
        let throttle = CopyThrottle(node: NodeID(2), bytesPerSecond: 1_000_000)
        _ = controller.apply(.copiesThrottled(throttle))
        let config = GroupConfig(group: "g", settings: [TopicSetting(name: "a", value: "1")])
        _ = controller.apply(.groupConfigured(config, removed: []))
        let topic = TopicCreation(
            name: "orders",
            id: TopicID(high: 7, low: 8),
            partitionCount: 2,
            replicationFactor: 2,
            settings: [TopicSetting(name: "retention.ms", value: "-1")]
        )
        _ = controller.apply(.topicCreated(topic))
        _ = controller.apply(.coordinatorsFounded)
        let credential = SCRAMCredential(
            mechanism: .sha512,
            iterations: 8_192,
            salt: "salt",
            saltedPassword: "salted"
        )
        let user = UserChange(name: "alice", credentials: [credential], seed: "seed")
        _ = controller.apply(.userChanged(user))
        let elsewhere = [NodeID(3), NodeID(2)]
        _ = controller.apply(.partitionMoved(topic: "orders", partition: 0, to: elsewhere))
        _ = controller.apply(.memberRemoval(NodeID(1), .force))
        return controller.image
    }

    @Test func anImageWithTopicsReadsBackAsWritten() throws {
        let image = image()
        #expect(image.topics.count == 1)
        #expect(image.leavingMembers == [LeavingMember(id: NodeID(1), isForced: true)])
        #expect(image.removed == [FormerMember(id: NodeID(4), level: .previousRelease)])
        #expect(try MetadataImage(decoding: image.encoded) == image)
    }

    @Test func listenersFollowTheFieldsThatOlderNodesRead() throws {
        var node = try #require(image().node(NodeID(2)))
        node.broker = .none
        node.replicaCapacity = 300
        let bytes = ClusterRecord.nodeRegistered(node).command.body
        #expect(try ClusterRecord(.registerNode, decoding: bytes) == .nodeRegistered(node))
        // The capacity, a flag, a count, the length-prefixed "a" and "a:9092", and no shard batches.
        let older = bytes[0..<bytes.count - 14]
        node.replicaCapacity = nil
        node.kafkaEndpoints = []
        #expect(try ClusterRecord(.registerNode, decoding: older) == .nodeRegistered(node))
    }

    @Test func anImageThatIsCutOffWithinItsTopicsIsRefused() throws {
        let image = image()
        let bytes = image.encoded
        var without = image
        without = MetadataImage(
            nodes: without.nodes.map {
                NodeRecord(id: $0.id, name: $0.name, peerAddress: "", clientURLs: [])
            },
            members: without.members
        )
        var earlier = 0
        for length in without.encoded.count..<bytes.count {
            guard let cut = try? MetadataImage(decoding: bytes[0..<length]),
                !cut.topics.isEmpty
            else { continue }
            #expect(cut.topics.map(\.settings) == image.topics.map(\.settings))
            earlier += 1
        }
        // The first release's images end after the throttles.
        #expect(earlier == 1)
    }
}
