import MartletController
import MartletCryptography
import MartletModel

/// Commands of every kind, and a history whose snapshot has every section.
///
/// `MetadataFormatTests` has their bytes, so add to the end of a list, and change nothing.
enum SampleMetadata {
    static let credential = SCRAMCredential(
        mechanism: .sha256,
        iterations: 4_096,
        salt: "salt",
        saltedPassword: "salted"
    )

    static let commands: [ClusterRecord] =
        [
            .nodeRegistered(
                NodeRecord(
                    id: NodeID(9),
                    name: "n9",
                    peerAddress: "[::1]:2380",
                    clientURLs: ["http://a:1", "http://b:2"],
                    level: .safeDefaults
                )
            ),
            .keyspaceCreated("default"),
            .keyspaceDropped("orders"),
            .membersFounded([
                MemberRecord(id: NodeID(1), peerURLs: ["http://a:1"]),
                MemberRecord(id: NodeID(2), peerURLs: [], isLearner: true),
            ]),
            .memberAdded(MemberRecord(id: NodeID(3), peerURLs: ["http://c:1"], isLearner: true)),
            .memberPromoted(NodeID(3)),
            .memberRemoved(NodeID(3)),
            .memberUpdated(NodeID(3), peerURLs: ["http://c:2", "http://d:2"]),
            .topicCreated(
                TopicCreation(
                    name: "orders",
                    id: TopicID(high: 1, low: .max),
                    partitionCount: 12,
                    replicationFactor: 3,
                    settings: [TopicSetting(name: "retention.ms", value: "-1")]
                )
            ),
            .topicCreated(
                TopicCreation(
                    name: "orders",
                    id: TopicID(high: 1, low: .max),
                    partitionCount: 2,
                    replicationFactor: 1,
                    placement: [[NodeID(2)], [NodeID(1)]]
                )
            ),
            .memberRemoval(NodeID(3), .force),
            .withLiveness(down: [NodeID(2)], .memberRemoval(NodeID(3), .finish)),
            .withCapacities(
                [ReplicaCapacity(node: NodeID(2), replicas: 300)],
                .keyspaceCreated("k")
            ),
            .nodeLocated(NodeID(2), region: "eu"),
            .memberDrained(NodeID(2), true),
            .placedKeyspaceCreated(
                "k",
                PlacementPolicy(replicas: 3, regions: ["eu", "us"], leaderRegion: "eu")
            ),
            .keyspacePolicySet("k", PlacementPolicy()),
            .movesStarted([
                ReplicaMove(
                    group: GroupID(1024),
                    changes: 2,
                    isManual: true,
                    from: [NodeID(1)],
                    to: [NodeID(2)]
                )
            ]),
            .controlVotersChosen([NodeID(1), NodeID(2)]),
            .votersConfigured(ClusterConfigChange(removed: ["control.voters"]), down: [NodeID(2)]),
            .cacheChanged(.joined(NodeID(2))), .cacheChanged(.left(NodeID(2))),
            .cacheChanged(.settled(epoch: 7)),
            .topicDropped("orders"),
            .withConditions(
                [
                    .topic("a", TopicID(high: 1, low: 2)), .keyspace("b", GroupID(3)),
                    .cluster(having: [TopicSetting(name: "c", value: "d")]),
                ],
                .topicDropped("a")
            ),
            .trashChanged(.deleted(TrashItem.Deletion(.topic, "orders", at: 1, until: 2))),
            .trashChanged(.restored(TrashID(1), name: "a", existingName: "b")),
            .trashChanged(.restored(TrashID(1), name: "a", existingName: nil)),
            .trashChanged(
                .replaced(TrashItem.Deletion(.keyspace, "a", at: 1, until: 2), copy: "b")
            ),
            .trashChanged(.purged(TrashID(1))), .trashChanged(.expired(TrashID(1))),
            .partitionsAdded(topic: "orders", count: 24),
            .partitionsAdded(topic: "orders", count: 25, placement: [[NodeID(1), NodeID(2)]]),
            .groupConfigured(
                GroupConfig(group: "g", settings: [TopicSetting(name: "a", value: "1")]),
                removed: ["b"]
            ),
            .copiesThrottled(CopyThrottle(node: NodeID(1), bytesPerSecond: 1 << 40)),
            .clusterConfigured(
                ClusterConfigChange(
                    settings: [TopicSetting(name: "num.partitions", value: "3")],
                    removed: ["log.retention.ms"],
                    throttle: CopyThrottle(node: NodeID(0), bytesPerSecond: nil)
                )
            ),
            .topicConfigured(
                topic: "orders",
                settings: [TopicSetting(name: "retention.bytes", value: "1")],
                removed: ["retention.ms"]
            ),
            .userChanged(
                UserChange(
                    name: "alice",
                    credentials: [credential],
                    removed: [.sha512],
                    condition: .userExists,
                    seed: "seed"
                )
            ),
            .userDropped("alice"), .ownerDeleted(.user("alice"), at: 1),
            .ownerDeleted(.tenant("acme"), at: 2),
            .partitionMoved(topic: "orders", partition: 3, to: [NodeID(1), NodeID(2)]),
            .moveConcluded(GroupID(1_030), change: 3),
            .leadersWanted([GroupID(1_030), GroupID(1_031)]),
            .coordinatorsFounded, .clusterConfigured(ClusterConfigChange()),
            .withConditions([.lastHolder(TrashID(7))], .trashChanged(.purged(TrashID(7)))),
            .withLiveness(down: [], .withCapacities([], .withConditions([], .coordinatorsFounded))),
            .trashChanged(.deleted(TrashItem.Deletion(.tenant, "acme", at: -1, until: 2))),
            .tenancyChanged(.rangesUnsupported(.default, [rangeACL])),
        ] + tenancyChanges.map(ClusterRecord.tenancyChanged)

    private static let rangeACL = ACLBinding(
        .group,
        "g-",
        pattern: .prefixed,
        principal: "Group:g",
        host: "10.0.0.0/8",
        operation: .read,
        isAllowed: false
    )

    private static let tenancyChanges: [TenancyChange] = [
        .authenticationSet(isRequired: true, admins: ["root"]),
        .tenantCreated("acme", admins: ["a"], regions: ["eu"], quotas: Quotas([.keyspaces: 300])),
        .tenantCreated("gone", admins: [], regions: [], quotas: Quotas()),
        .tenantUpdated("acme", admins: ["a", "b"], regions: nil),
        .tenantUpdated("gone", admins: nil, regions: []),
        .tenantSuspended("acme", true), .tenantDeleted("other"),
        .aclsCreated(TenantID(1), [rangeACL]),
        .aclsCreated(TenantID(1), [ACLBinding(.topic, "t", principal: "User:b", operation: .all)]),
        .aclsDeleted(
            TenantID(2),
            [
                ACLFilter(includesKeyspaces: false),
                ACLFilter(
                    type: .topic,
                    pattern: .match,
                    name: "a",
                    principal: "User:b",
                    host: "*",
                    operation: .write,
                    isAllowed: false
                ),
            ]
        ),
        .quotasSet(TenantID(1), user: "b", Quotas([.watches: 7]), removed: [.connections]),
        .quotasSet(.default, user: nil, Quotas([.watches: 8, .connections: 9]), removed: []),
        .clientQuotasSet(
            TenantID(1),
            ClientQuotas(.init(user: "b", client: "etl"), Quotas([.readBytesPerSecond: 9])),
            removed: [.requestsPerSecond]
        ),
        .accessChanged(TenantID(1), .groupSet(UserGroup("g", members: ["a", "b"]))),
        .accessChanged(
            TenantID(1),
            .revoked(
                Revocation(CredentialID(.token, expiresAt: 9, digest: "d"), at: 1, loggingOut: "b")
            )
        ),
    ]

    static func node(_ number: UInt64) -> NodeRecord {
        var node = NodeRecord(
            id: NodeID(number),
            name: "n\(number)",
            peerAddress: "p:\(number)",
            clientURLs: ["http://c:\(number)"],
            watermark: DiskWatermark(incarnation: Incarnation(70 + number), batch: 200 + number),
            kafkaAddress: "k:\(number)",
            rack: "r\(number)",
            level: .safeDefaults
        )
        node.replicaCapacity = number == 1 ? nil : 500
        node.kafkaEndpoints = [KafkaEndpoint(name: "in", address: "i:\(number)")]
        node.shardBatches = [number, 300]
        return node
    }

    static func topic(_ name: String, _ number: UInt64) -> ClusterRecord {
        .topicCreated(
            TopicCreation(
                name: name,
                id: TopicID(high: 1, low: number),
                partitionCount: 2,
                replicationFactor: 2,
                settings: [TopicSetting(name: "retention.ms", value: "-1")]
            )
        )
    }

    static var history: [ClusterRecord] {
        let ids = (1...4).map { NodeID($0) }
        let settings = [TopicSetting(name: "a", value: "1")]
        var records: [ClusterRecord] = [
            .membersFounded(ids.map { MemberRecord(id: $0, peerURLs: ["http://p:\($0)"]) })
        ]
        for id in ids {
            records += [.nodeRegistered(node(id.number)), .nodeLocated(id, region: "eu")]
        }
        records += [
            .memberRemoved(ids[3]), topic("orders", 1), topic("old", 2),
            .partitionMoved(topic: "orders", partition: 1, to: [ids[2]]), .keyspaceCreated("old"),
            .placedKeyspaceCreated("k", PlacementPolicy(replicas: 3, leaderRegion: "eu")),
            .userChanged(UserChange(name: "alice", credentials: [credential], seed: "seed")),
            .copiesThrottled(CopyThrottle(node: ids[1], bytesPerSecond: 1_000)),
            .groupConfigured(GroupConfig(group: "g", settings: settings), removed: []),
            .clusterConfigured(ClusterConfigChange(settings: settings)),
        ]
        records += tenancyChanges.map(ClusterRecord.tenancyChanged)
        records += [
            .cacheChanged(.joined(ids[0])), .cacheChanged(.left(ids[0])),
            .trashChanged(.deleted(.init(.topic, "old", at: 1, until: 2))),
            .trashChanged(.deleted(.init(.tenant, "gone", at: 3, until: 4))),
            .trashChanged(.deleted(.init(.keyspace, "old", at: 5, until: 6))),
            .memberDrained(ids[1], true), .memberRemoval(ids[0], .force),
        ]
        return records
    }
}
