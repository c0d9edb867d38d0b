internal import MartletController
internal import MartletModel

// The control group's snapshot. Fields were appended as they came, so those of one record are far apart.
extension MetadataLayouts {
    private typealias Section = LayoutField<StoredMetadata>

    static let snapshot = ByteLayout<StoredMetadata>.record(
        { StoredMetadata(MetadataImage()) },
        firstRelease,
        .appended(
            ({ _ in true }, sinceLevel6),
            ({ $0.placement.isEnabled }, placement),
            ({ $0.tenancy.version > 0 }, tenancy),
            ({ $0.cache.epoch > 0 }, cache),
            ({ $0.trash.lastID.number > 0 }, trash),
            ({ !$0.trash.lastHolders.isEmpty }, lastHolders),
            ({ $0.hasTaggedFields }, taggedRecords)
        )
    )

    private static let firstRelease = Section.all([
        .field(\.image.nodes, list(node, max: Controller.nodesMax)),
        .field(\.keyspaces, list(keyspace, max: Controller.keyspacesMax)),
        .field(\.image.members, members),
        .field(\.image.removed, list(formerMember, max: Controller.removedMembersMax)),
        .field(\.image.lastGroup, groupID.map({ max($0, .lastReserved) }, stored: { $0 })),
        .forEach(\.keyspaces, .field(\.founders, nodeIDs)),
        .forEach(\.image.nodes, .field(\.watermark, watermark)),
        .field(\.topics, list(topic, max: Controller.topicsMax)),
        .field(\.image.coordinators, list(group, max: Controller.coordinatorsMax)),
        .field(\.image.lastBroker, brokerID),
        .forEach(\.image.nodes, .field(\.kafkaAddress, text), .field(\.broker, brokerID)),
        .forEach(\.image.nodes, .field(\.level, level)),
        .field(\.users.seed, bytes),
        .field(\.users.records, list(user, max: Controller.usersMax)),
        .field(\.moves, list(pair(groupID, moves), max: movedGroupsMax)),
        .forEach(\.image.nodes, .field(\.rack, text)),
        .forEach(\.image.removed, .field(\.level, level)),
        .field(\.image.throttles, list(throttle, max: Controller.nodesMax + 1)),
    ])

    private static let sinceLevel6 = Section.all([
        .forEach(\.image.nodes, .field(\.replicaCapacity, replicaCapacity)),
        .field(\.image.groupConfigs, list(groupConfig, max: GroupConfig.countMax)),
        .field(\.image.leavingMembers, list(leavingMember, max: Controller.nodesMax)),
        .field(\.image.clusterSettings, settings),
        .forEach(\.image.nodes, .field(\.kafkaEndpoints, kafkaEndpoints)),
        .forEach(\.image.nodes, .field(\.shardBatches, shardBatches)),
    ])

    private static let placement = Section.all([
        .field(\.placement.isEnabled, isPlacementEnabled),
        .when(
            { $0.placement.isEnabled },
            .field(\.placement.state.locations, list(location, max: Controller.nodesMax)),
            .field(\.placement.state.drained, nodeIDs),
            .field(\.placement.state.controlVoters, nodeIDs),
            .forEach(
                \.topics,
                .field(\.replicationFactor, replicaCount),
                .forEach(\.partitions, .field(\.assignedCount, replicaCount))
            ),
            .forEach(
                \.keyspaces,
                .field(\.policy, policy),
                .field(\.preferredLeader, preferredLeader),
                .field(\.placed, optional(keyspaceGroup))
            )
        ),
    ])

    private static let tenancy = Section.all([
        .field(\.tenancy.version, varint),
        .field(\.tenancy.isRequired, flag),
        .field(\.tenancy.lastID, tenantID),
        .field(\.tenancy.tenants, list(tenant, max: ControllerLimits.tenantsMax + 1)),
    ])

    private static let cache = Section.all([
        .field(\.cache.epoch, varint),
        .when(
            { $0.cache.epoch > 0 },
            // Removed nodes stay members of the cache until their leases end.
            .field(\.cache.members, list(nodeID, max: 2 * Controller.nodesMax)),
            .field(\.cache.departed, list(tenure, max: 2 * Controller.nodesMax)),
            .repeated(\.cache.owners, tenure) {
                $0.cache.members.isEmpty ? 0 : CacheOwnership.partitionCount
            }
        ),
    ])

    private static let trash = Section.all([
        .field(\.trash.lastID, trashID),
        .field(\.trash.items, list(trashItem, max: trashItemsMax)),
        .field(\.pinnedKeys, list(pinnedKey, max: Controller.topicsMax)),
    ])

    /// There are none below feature level 16.
    private static let lastHolders =
        Section.field(\.trash.lastHolders, list(trashID, max: trashItemsMax))

    private static let taggedRecords = Section.all([
        .field(\.image.tagged, tagged),
        .forEach(\.image.nodes, .field(\.tagged, tagged)),
        .forEach(\.image.members, .field(\.tagged, tagged)),
        .forEach(\.keyspaces, .field(\.tagged, tagged)),
        .forEach(\.topics, .field(\.tagged, tagged)),
        .forEach(\.users.records, .field(\.tagged, tagged)),
        .forEach(\.image.groupConfigs, .field(\.tagged, tagged)),
        .forEach(\.tenancy.tenants, .field(\.tagged, tagged)),
        .forEach(\.trash.items, .forEach(\.tenants, .field(\.tagged, tagged))),
    ])

    private static let tagged: ByteLayout<TaggedFields> =
        bytes.map(taggedFields.decode, stored: taggedFields.encode)

    private static let movedGroupsMax = Controller.partitionsMax + Controller.coordinatorsMax
    private static let trashItemsMax = Controller.topicsMax + Controller.keyspacesMax
    private static let brokerID = identifier(BrokerID.self)

    private static let formerMember: ByteLayout<FormerMember> =
        nodeID.map({ FormerMember(id: $0, level: .first) }, stored: { $0.id })

    private static let leavingMember = ByteLayout<LeavingMember>.record(
        .argument(\.id, nodeID),
        .argument(\.isForced, flag),
        make: LeavingMember.init
    )

    private static let keyspace = ByteLayout<KeyspaceRecord>.record(
        .argument(\.name, text),
        .argument(\.group, groupID)
    ) { KeyspaceRecord(name: $0, group: $1) }

    private static let topic = ByteLayout<TopicRecord>.record(
        .argument(\.name, text),
        .argument(\.id, topicID),
        .argument(\.partitions, list(group, max: Controller.partitionsOfTopicMax)),
        // A tenant's regions add one setting to those of the creation.
        .argument(\.settings, list(setting, max: Controller.topicSettingsMax + 1)),
        make: TopicRecord.init
    )

    private static let group = ByteLayout<ReplicatedGroup>.record(
        .argument(\.group, groupID),
        .argument(\.founders, nodeIDs),
        .argument(\.replicas, nodeIDs)
    ) { ReplicatedGroup(group: $0, founders: $1, replicas: $2) }

    private static let moves = ByteLayout<ReplicaMoves>.record(
        { ReplicaMoves() },
        .field(\.changes, varint),
        .field(\.origin, nodeIDs),
        .field(\.leaving, nodeIDs)
    )

    private static let user = ByteLayout<UserRecord>.record(
        .argument(\.name, text),
        .argument(\.credentials, credentials),
        make: UserRecord.init
    )

    /// No bytes if placement is enabled; otherwise an impossible count stands in for that of the locations.
    private static let isPlacementEnabled = ByteLayout<Bool>(
        read: { (reader) throws(DecodeError) in
            var ahead = reader
            guard try ahead.varint() == noLocations else { return true }
            reader = ahead
            return false
        },
        write: { if !$0 { $1.varint(noLocations) } }
    )

    private static let noLocations = UInt64(Controller.nodesMax + 1)

    private static let location = ByteLayout<PlacementState.Location>.record(
        .argument(\.node, nodeID),
        .argument(\.region, text),
        make: PlacementState.Location.init
    )

    private static let preferredLeader: ByteLayout<NodeID?> =
        nodeIDs.map({ $0.first }, stored: { $0.map { [$0] } ?? [] })

    /// The group's ID is the keyspace's, which `StoredMetadata` fills in.
    private static let keyspaceGroup = ByteLayout<ReplicatedGroup>.record(
        { ReplicatedGroup(group: .lastReserved, founders: []) },
        .field(\.founders, nodeIDs),
        .field(\.replicas, nodeIDs),
        .field(\.moves.origin, nodeIDs),
        .field(\.moves.leaving, nodeIDs),
        .field(\.moves.changes, varint)
    )

    private static let tenure = ByteLayout<CacheOwnership.Tenure>.record(
        .argument(\.node, nodeID),
        .argument(\.since, varint),
        make: CacheOwnership.Tenure.init
    )

    private static let trashItem = ByteLayout<StoredMetadata.Item>.record(
        .argument(\.item.id, trashID),
        .argument(\.item.deletion, deletion)
    ) { StoredMetadata.Item(item: TrashItem(id: $0, $1)) }
    .then(.repeated(\.tenants, tenant) { $0.item.deletion.kind == .tenant ? 1 : 0 })

    private static let pinnedKey = ByteLayout<StoredMetadata.PinnedKey>.record(
        .argument(\.topic, text),
        .argument(\.key, text),
        .argument(\.renameCount, varint),
        make: StoredMetadata.PinnedKey.init
    )
}
