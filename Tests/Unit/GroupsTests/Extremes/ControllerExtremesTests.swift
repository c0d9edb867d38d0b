import MartletController
import MartletCryptography
import MartletGroups
import MartletModel
import Testing

@Suite struct ControllerExtremesTests {
    private let nodes = [1, 2, 3, UInt64.max].map { NodeID($0) }
    private var controller = Controller()

    init() {
        apply(.membersFounded(nodes.map { MemberRecord(id: $0, peerURLs: ["http://n\($0):1"]) }))
        for id in nodes {
            apply(
                .nodeRegistered(
                    NodeRecord(
                        id: id,
                        name: "n\(id)",
                        peerAddress: "n:1",
                        clientURLs: [],
                        kafkaAddress: "n:2"
                    )
                )
            )
            apply(.nodeLocated(id, region: "eu"))
        }
        apply(.coordinatorsFounded)
        apply(.tenancyChanged(.authenticationSet(isRequired: true, admins: ["root"])))
        apply(
            .tenancyChanged(.tenantCreated("acme", admins: [], regions: ["eu"], quotas: Quotas()))
        )
    }

    @Test(arguments: TestSize.seeds(40))
    mutating func acceptedStateSurvivesRestarts(seed: UInt64) throws {
        let (values, folder) = (ExtremeValues(seed: seed), try SnapshotFolder())
        for step in 1...200 {
            apply(values.flag() ? placing(values) : configuring(values))
            guard step % 40 == 0 else { continue }
            let image = try folder.reloaded(controller.image)
            let isSame = image == controller.image
            try #require(isSame)
            _ = ClusterHealth(image, GroupObservations())
            apply(
                .movesStarted(PlacementPlanner.plan(image, ClusterObservations()).moves.map(\.move))
            )
        }
        #expect(controller.image.lastGroup.number > 1_040)
    }

    @Test func storedFragmentsAreJoined() throws {
        let stored: [[UInt8]] = [[0x40], [0x41, 1, 2], [0x41, 3], [0x40, 4], [0x40, 5]]
        let snapshot: EncodedSnapshot = try SnapshotFolder().loaded(chunks: stored)
        #expect(snapshot.chunks.map(\.array) == [[1, 2, 3, 4], [5]])
    }

    @Test mutating func metadataMayExceedASnapshotChunk() throws {
        let value = String(repeating: "0", count: 256 << 10)
        let settings = (0..<Controller.topicSettingsMax).map {
            TopicSetting(name: "s\($0)", value: value)
        }
        for number in UInt64(1)...3 {
            let id = TopicID(high: 0, low: number)
            apply(
                .topicCreated(
                    TopicCreation(
                        name: "acme/t\(number)",
                        id: id,
                        partitionCount: 1,
                        replicationFactor: 1,
                        settings: settings
                    )
                )
            )
        }
        let image = try SnapshotFolder().reloaded(controller.image)
        let isIntact = image == controller.image && image.topics.count == 3
        #expect(isIntact)
    }

    /// Applies a record as a replica does, which ignores one that does not decode.
    private mutating func apply(_ record: ClusterRecord) {
        let (kind, body) = record.command
        if let decoded = try? ClusterRecord(kind, decoding: body) { _ = controller.apply(decoded) }
    }

    private func settings(_ values: ExtremeValues) -> [TopicSetting] {
        let number: Int64 = values.number()
        return (0..<values.pick(0, 1, 99, 99, 100)).map { TopicSetting(name: "s\($0)", value: "") }
            + [
                TopicSetting(
                    name: values.pick(
                        "replication.factor",
                        "rebalance.min.bytes",
                        values.text(65_535)
                    ),
                    value: "\(number)"
                )
            ]
    }

    private func placing(_ values: ExtremeValues) -> ClusterRecord {
        let (prefix, node) = (values.pick("", "acme/"), nodes[values.below(nodes.count)])
        let (topic, keyspace) = (prefix + values.text(249), prefix + values.text(63))
        let count = values.pick(0, 1, 3, 3, 10_001, Int.max)
        let policy = PlacementPolicy(
            replicas: values.pick(nil, count),
            regions: Array(repeating: "eu", count: values.pick(0, 16, 17))
        )
        let id = TopicID(high: values.number(), low: values.number())
        return values.pick(
            .topicCreated(
                TopicCreation(
                    name: topic,
                    id: id,
                    partitionCount: count,
                    replicationFactor: 1,
                    settings: settings(values)
                )
            ),
            .partitionsAdded(topic: topic, count: count),
            .topicConfigured(topic: topic, settings: settings(values), removed: []),
            .partitionMoved(topic: topic, partition: count, to: [node]),
            .placedKeyspaceCreated(keyspace, policy),
            .keyspacePolicySet(keyspace, policy),
            .memberDrained(node, values.flag()),
            .memberRemoval(nodes[0], values.pick(.begin, .cancel, .finish)),
            .cacheChanged(values.pick(.joined(node), .left(node), .settled(epoch: values.number())))
        )
    }

    private func configuring(_ values: ExtremeValues) -> ClusterRecord {
        let (user, tenant) = (values.text(255), TenantID(values.pick(0, 1, .max)))
        let quotas = Quotas([
            QuotaKind.allCases[values.below(QuotaKind.allCases.count)]: values.number()
        ])
        let credential = SCRAMCredential(
            mechanism: .sha512,
            iterations: values.pick(16_384, .max),
            salt: values.bytes(128),
            saltedPassword: "p"
        )
        let acl = ACLBinding(.group, values.bytes(512), principal: "User:" + user, operation: .all)
        return values.pick(
            .groupConfigured(
                GroupConfig(group: values.bytes(), settings: settings(values)),
                removed: []
            ),
            .clusterConfigured(ClusterConfigChange(settings: settings(values))),
            .copiesThrottled(CopyThrottle(node: NodeID(values.number()), bytesPerSecond: .max)),
            .memberUpdated(
                nodes[1],
                peerURLs: Array(repeating: user, count: values.pick(0, 16, 17))
            ),
            .userChanged(UserChange(name: user, credentials: [credential], seed: values.bytes())),
            .tenancyChanged(.aclsCreated(tenant, [acl])),
            .tenancyChanged(.quotasSet(tenant, user: values.pick(nil, user), quotas, removed: [])),
            .tenancyChanged(
                .tenantCreated(values.text(63), admins: [user], regions: [], quotas: quotas)
            )
        )
    }
}
