internal import MartletController
internal import MartletCryptography
internal import MartletModel
internal import MartletStorage

// The bodies of the control group's commands.
extension MetadataLayouts {
    private typealias Record = ClusterRecord

    static let commands = LayoutCases<ClusterRecord, CommandKind>(
        .tag(.registerNode, registration, make: Record.nodeRegistered),
        .tag(.locateNode, nodeID, text, make: Record.nodeLocated),
        .tag(.foundMembers, members, make: Record.membersFounded),
        .tag(.addMember, member, make: Record.memberAdded),
        .tag(.promoteMember, nodeID, make: Record.memberPromoted),
        .tag(.updateMember, nodeID, urls, make: Record.memberUpdated),
        .tag(.drainMember, nodeID, flag, make: Record.memberDrained),
        .tag(.removeMember, nodeID, make: Record.memberRemoved),
        .tag(.advanceRemoval, nodeID, code(RemovalStep.self), make: Record.memberRemoval),
        .tag(.chooseControlVoters, nodeIDs, make: Record.controlVotersChosen),

        .tag(.createKeyspace, text, make: Record.keyspaceCreated),
        .tag(.createPlacedKeyspace, text, policy, make: Record.placedKeyspaceCreated),
        .tag(.setKeyspacePolicy, text, policy, make: Record.keyspacePolicySet),
        .tag(.dropKeyspace, text, make: Record.keyspaceDropped),

        .tag(.createTopic, creation, make: Record.topicCreated).when {
            if case .topicCreated(let topic) = $0 { topic.placement.isEmpty } else { false }
        },
        .tag(.createPlacedTopic, placedCreation, make: Record.topicCreated),
        .tag(.addPartitions, text, partition) { .partitionsAdded(topic: $0, count: $1) },
        .tag(.addPlacedPartitions, text, partition, assignment, make: Record.partitionsAdded),
        .tag(.configureTopic, text, settings, names, make: Record.topicConfigured),
        .tag(.dropTopic, text, make: Record.topicDropped),
        .tag(.foundCoordinators) { .coordinatorsFounded },

        .tag(.movePartition, text, partition, nodeIDs, make: Record.partitionMoved),
        .tag(.startMoves, list(move, max: Controller.movesPerBatchMax), make: Record.movesStarted),
        .tag(.concludeMove, groupID, varint, make: Record.moveConcluded),
        .tag(.throttleCopies, throttle, make: Record.copiesThrottled),
        .tag(
            .wantLeaders,
            list(groupID, max: Controller.partitionsMax),
            make: Record.leadersWanted
        ),

        .tag(.configureGroup, groupConfig, names, make: Record.groupConfigured),
        .tag(.configureCluster, configChange, make: Record.clusterConfigured),
        .tag(.configureVoters, configChange, nodeIDs, make: Record.votersConfigured),

        .tag(.changeUser, userChange, make: Record.userChanged),
        .tag(.dropUser, text, make: Record.userDropped),
        .tag(.deleteOwner, loginOwner, time, make: Record.ownerDeleted),
        .tag(.changeTenantAccess, isolatedTenancyChange, make: Record.tenancyChanged).when {
            if case .tenancyChanged(let change) = $0 { change.needsIsolation } else { false }
        },
        .tag(.changeTenancy, plainTenancyChange, make: Record.tenancyChanged),

        .tag(.changeCache, cacheChange, make: Record.cacheChanged),
        .tag(.trashTenant, trashChange, make: Record.trashChanged).when {
            if case .trashChanged(.deleted(let item)) = $0 { item.kind == .tenant } else { false }
        },
        .tag(.changeTrash, trashChange, make: Record.trashChanged),

        .tag(.withLiveness, nodeIDs, nested(in: .withLiveness), make: Record.withLiveness),
        .tag(.withCapacities, capacities, nested(in: .withCapacities), make: Record.withCapacities),
        .tag(.withConditions, conditions, nested(in: .withConditions), make: Record.withConditions)
    )

    /// The commands that contain another, outermost first; this order bounds the recursion.
    private static let wrappers: [CommandKind] = [.withLiveness, .withCapacities, .withConditions]

    /// A command's kind and its length-prefixed body.
    private static func nested(in wrapper: CommandKind) -> ByteLayout<ClusterRecord> {
        pair(fixed(UInt8.self), bytes).map(
            { (command) throws(DecodeError) in
                guard command.0 < CommandKind.count, case let kind = CommandKind(command.0),
                    kind != wrapper, !wrappers.prefix(while: { $0 != wrapper }).contains(kind)
                else { throw .malformed("an invalid nested command") }
                return try ClusterRecord(kind, decoding: command.1)
            },
            stored: {
                let (kind, body) = $0.command
                return (kind.rawValue, body)
            }
        )
    }

    private static let registration = node.then(
        .field(\.watermark, watermark),
        .field(\.kafkaAddress, text),
        .field(\.level, level),
        .field(\.rack, text),
        .appended(({ _ in true }, registrationSinceLevel6))
    )

    private static let registrationSinceLevel6 = LayoutField<NodeRecord>.all([
        .field(\.replicaCapacity, replicaCapacity),
        .field(\.kafkaEndpoints, kafkaEndpoints),
        .field(\.shardBatches, shardBatches),
        .field(\.tagged, taggedFields),
    ])

    private static let partition = count(max: Controller.partitionsOfTopicMax)

    private static let assignment = list(nodeIDs, max: Controller.partitionsOfTopicMax)
        .requiring({ !$0.isEmpty }, else: "empty replica assignment")

    private static let creation = ByteLayout<TopicCreation>.record(
        .argument(\.name, text),
        .argument(\.id, topicID),
        .argument(\.partitionCount, unchecked),
        .argument(\.replicationFactor, unchecked)
    ) { TopicCreation(name: $0, id: $1, partitionCount: $2, replicationFactor: $3) }
    .then(.field(\.settings, settings))

    private static let placedCreation = creation.then(.field(\.placement, assignment))

    private static let move = ByteLayout<ReplicaMove>.record(
        .argument(\.group, groupID),
        .argument(\.changes, varint),
        .argument(\.isManual, flag),
        .argument(\.from, nodeIDs),
        .argument(\.to, nodeIDs),
        make: ReplicaMove.init
    )

    private static let configChange = ByteLayout<ClusterConfigChange>.record(
        .argument(\.settings, settings),
        .argument(\.removed, names),
        .argument(\.throttle, optional(throttle)),
        make: ClusterConfigChange.init
    )

    private static let userChange = ByteLayout<UserChange>.record(
        .argument(\.name, text),
        .argument(\.credentials, credentials),
        .argument(\.removed, list(code(SCRAMMechanism.self), max: SCRAMMechanism.allCases.count)),
        .argument(\.condition, code(UserChange.Condition.self)),
        .argument(\.seed, bytes),
        make: UserChange.init
    )

    private static let loginOwner = LayoutCases<LoginOwner, UInt8>(
        .tag(0, text, make: LoginOwner.user),
        .tag(1, text, make: LoginOwner.tenant)
    ).layout

    private static let time: ByteLayout<Int64> = varint.map(
        { Int64(bitPattern: $0) },
        stored: { UInt64(bitPattern: $0) }
    )

    private static let cacheChange = LayoutCases<CacheChange, UInt8>(
        .tag(1, nodeID, make: CacheChange.joined),
        .tag(2, nodeID, make: CacheChange.left),
        .tag(3, fixed(UInt64.self), make: CacheChange.settled)
    ).layout

    private static let trashChange = LayoutCases<TrashChange, UInt8>(
        .tag(1, deletion, make: TrashChange.deleted),
        .tag(2, trashID, text, textOrNil, make: TrashChange.restored),
        .tag(3, trashID, make: TrashChange.purged),
        .tag(4, trashID, make: TrashChange.expired),
        .tag(5, deletion, text, make: TrashChange.replaced)
    ).layout

    private static let capacity = ByteLayout<ReplicaCapacity>.record(
        .argument(\.node, nodeID),
        .argument(\.replicas, natural(Int.self)),
        make: ReplicaCapacity.init
    )

    private static let capacities = list(capacity, max: Controller.nodesMax)

    private static let condition = LayoutCases<MetadataCondition, UInt8>(
        .tag(0, text, topicID, settings, make: MetadataCondition.topic),
        .tag(1, text, groupID, make: MetadataCondition.keyspace),
        .tag(2, settings, make: MetadataCondition.cluster),
        .tag(3, trashID, make: MetadataCondition.lastHolder)
    ).layout

    private static let conditions: ByteLayout<[MetadataCondition]> =
        list(condition, max: MetadataCondition.countMax).map {
            $0
        } stored: {
            precondition($0.count <= MetadataCondition.countMax, "too many conditions")
            return $0
        }
}
