import MartletController
import MartletGroups
import MartletModel
import MartletStorage
import Testing

/// Commands of a later release, whose fields this one does not know.
struct TaggedFieldTests {
    /// A stored record, the command that gives it fields, and a later command that names none.
    struct Subject: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let command: ClusterRecord
        let update: ClusterRecord
        let fields: @Sendable (MetadataImage) -> TaggedFields?
    }

    private static let setting = TopicSetting(name: "b", value: "2")
    private static let bob = UserChange(
        name: "bob",
        credentials: [SampleMetadata.credential],
        seed: "seed"
    )

    private static let subjects = [
        Subject(
            testDescription: "cluster",
            command: .clusterConfigured(ClusterConfigChange()),
            update: .clusterConfigured(ClusterConfigChange(settings: [setting]))
        ) { $0.tagged },
        Subject(
            testDescription: "member",
            command: .memberAdded(MemberRecord(id: NodeID(7), peerURLs: [], isLearner: true)),
            update: .memberUpdated(NodeID(7), peerURLs: ["http://p:7"])
        ) { $0.member(NodeID(7))?.tagged },
        Subject(
            testDescription: "keyspace",
            command: .keyspaceCreated("new"),
            update: .keyspacePolicySet("new", PlacementPolicy(regions: ["eu"]))
        ) { $0.keyspace(named: "new")?.tagged },
        Subject(
            testDescription: "topic",
            command: SampleMetadata.topic("new", 9),
            update: .topicConfigured(topic: "new", settings: [setting], removed: [])
        ) { $0.topic(named: "new")?.tagged },
        Subject(
            testDescription: "user",
            command: .userChanged(bob),
            update: .userChanged(bob)
        ) { $0.users["bob"]?.tagged },
        Subject(
            testDescription: "group settings",
            command: .groupConfigured(GroupConfig(group: "g", settings: []), removed: []),
            update: .groupConfigured(GroupConfig(group: "g", settings: [setting]), removed: [])
        ) { $0.groupConfigs.first?.tagged },
        Subject(
            testDescription: "tenant",
            command: .tenancyChanged(.tenantCreated("t", admins: [], regions: [], quotas: .init())),
            update: .tenancyChanged(.tenantUpdated("t", admins: ["c"], regions: nil))
        ) { $0.tenancy[name: "t"]?.tagged },
    ]

    /// Field 1 is "a", and field 200 is "bc".
    private static let future: [UInt8] = [1, 1, 0x61, 200, 2, 0x62, 0x63]

    private static var expected: TaggedFields {
        var fields = TaggedFields()
        fields[1] = "a"
        fields[200] = "bc"
        return fields
    }

    /// A node that restarts from its snapshot after every command.
    private struct Node {
        var image = MetadataImage()

        init(after history: [ClusterRecord]) {
            var controller = Controller()
            for record in history { _ = controller.apply(record) }
            image = controller.image
        }

        @discardableResult
        mutating func apply(_ record: ClusterRecord, _ tail: [UInt8] = []) throws -> MetadataDelta {
            let (kind, known) = record.command
            let body = ByteSlice(known.array + tail)
            let decoded = try ClusterRecord(kind, decoding: body)
            #expect(decoded.command == (kind, body))
            var controller = Controller(image: image)
            let delta = controller.apply(decoded)
            image = try MetadataImage(decoding: controller.image.encoded)
            #expect(image == controller.image)
            return delta
        }
    }

    private var node = Node(after: SampleMetadata.history.dropLast(2))

    @Test(arguments: subjects) mutating func aRecordKeepsUnknownFields(subject: Subject) throws {
        try node.apply(subject.command, Self.future)
        #expect(subject.fields(node.image) == Self.expected)
        let delta = try node.apply(subject.update)
        if case .refused(let refusal) = delta { Issue.record("\(refusal)") }
        #expect(subject.fields(node.image) == Self.expected)

        // Resets field 1 and adds field 2.
        try node.apply(subject.update, [1, 0, 2, 1, 0x64])
        let fields = try #require(subject.fields(node.image))
        #expect(fields.tags == [2, 200] && fields[2] == "d" && fields[200] == "bc")
    }

    @Test mutating func aRegistrationReplacesANodesFields() throws {
        try node.apply(.nodeRegistered(SampleMetadata.node(2)), Self.future)
        // The leader registers a silent node's watermarks with a copy of its record.
        var copy = try #require(node.image.node(NodeID(2)))
        copy.watermark.batch += 1
        try node.apply(.nodeRegistered(copy))
        #expect(node.image.node(NodeID(2))?.tagged == Self.expected)
        try node.apply(.nodeRegistered(SampleMetadata.node(2)))
        #expect(node.image.node(NodeID(2))?.tagged.isEmpty == true)
    }

    @Test mutating func fieldsSurviveTheTrash() throws {
        try node.apply(
            .tenancyChanged(.tenantUpdated("acme", admins: nil, regions: nil)),
            Self.future
        )
        try node.apply(.keyspaceCreated("acme/k"), Self.future)
        try node.apply(.trashChanged(.deleted(.init(.tenant, "acme", at: 1, until: 2))))
        #expect(node.image.tenancy[name: "acme"] == nil)
        try node.apply(
            .trashChanged(.restored(node.image.trash.lastID, name: "", existingName: nil))
        )
        #expect(node.image.tenancy[name: "acme"]?.tagged == Self.expected)
        #expect(node.image.keyspace(named: "acme/k")?.tagged == Self.expected)
    }

    @Test mutating func aRefusedCommandStoresNothing() throws {
        let before = node.image
        #expect(
            try node.apply(SampleMetadata.topic("orders", 9), Self.future)
                == .refused(.topicExists("orders"))
        )
        #expect(node.image == before)
    }

    @Test mutating func aWrappedCommandKeepsItsFields() throws {
        let record = ClusterRecord.withFields(Self.expected, SampleMetadata.topic("new", 9))
        let limited = node.image.addingCapacities(to: record)
        #expect(limited != record && limited.dependsOnLiveness)
        try node.apply(.withLiveness(down: [], limited))
        #expect(node.image.topic(named: "new")?.tagged == Self.expected)
    }

    @Test func theSectionFollowsAllOthersOnlyWhileARecordHasFields() throws {
        var node = Node(after: [])
        let plain = node.image.encoded.array
        try node.apply(.clusterConfigured(ClusterConfigChange()), Self.future)
        let placement: [UInt8] = [0xe9, 7]
        let tenancy: [UInt8] =
            [0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 7] + "default".utf8 + [0, 0, 0, 0, 0, 0]
        let cacheAndTrash: [UInt8] = [0, 0, 0, 0, 0]
        let parts = [plain, placement, tenancy, cacheAndTrash, [7], Self.future, [0]]
        #expect(node.image.encoded.array == parts.flatMap(\.self))
        try node.apply(.clusterConfigured(ClusterConfigChange()), [1, 0, 200, 0])
        #expect(node.image.encoded.array == plain)
    }

    @Test(
        arguments: [[1], [1, 2, 0], [2, 0, 1, 0], [1, 0, 1, 0], [1, 0x81, 0x80, 4]] as [[UInt8]]
    )
    func malformedFieldsAreRejected(tail: [UInt8]) {
        #expect(throws: DecodeError.self) {
            try ClusterRecord(.createKeyspace, decoding: ByteSlice([1, 0x6b] + tail))
        }
    }
}
