internal import MartletBytes
internal import MartletController
internal import MartletModel
internal import MartletReplication

/// The bytes of control records, in the log and in the control group's snapshots.
enum ControlRecordCodec {
    static func kind(of record: ClusterRecord) -> CommandKind {
        switch record {
        case .nodeRegistered: .registerNode
        case .keyspaceCreated: .createKeyspace
        case .keyspaceDropped: .dropKeyspace
        case .membersFounded: .foundMembers
        case .memberAdded: .addMember
        case .memberPromoted: .promoteMember
        case .memberRemoved: .removeMember
        case .memberRemoval: .advanceRemoval
        case .withLiveness: .withLiveness
        case .withCapacities: .withCapacities
        case .withConditions: .withConditions
        case .memberUpdated: .updateMember
        case .topicCreated(let creation):
            creation.placement.isEmpty ? .createTopic : .createPlacedTopic
        case .topicDropped: .dropTopic
        case .partitionsAdded(_, _, let placement):
            placement.isEmpty ? .addPartitions : .addPlacedPartitions
        case .topicConfigured: .configureTopic
        case .groupConfigured: .configureGroup
        case .clusterConfigured: .configureCluster
        case .votersConfigured: .configureVoters
        case .coordinatorsFounded: .foundCoordinators
        case .partitionMoved: .movePartition
        case .moveConcluded: .concludeMove
        case .copiesThrottled: .throttleCopies
        case .leadersWanted: .wantLeaders
        case .userChanged: .changeUser
        case .userDropped: .dropUser
        case .ownerDeleted: .deleteOwner
        case .nodeLocated: .locateNode
        case .memberDrained: .drainMember
        case .placedKeyspaceCreated: .createPlacedKeyspace
        case .keyspacePolicySet: .setKeyspacePolicy
        case .movesStarted: .startMoves
        case .controlVotersChosen: .chooseControlVoters
        case .tenancyChanged(let change):
            change.needsIsolation ? .changeTenantAccess : .changeTenancy
        case .cacheChanged: .changeCache
        case .trashChanged(.deleted(let deletion)) where deletion.kind == .tenant: .trashTenant
        case .trashChanged: .changeTrash
        }
    }

    static func encode(_ record: ClusterRecord) -> ByteSlice {
        var writer = ByteWriter()
        switch record {
        case .nodeRegistered(let node): encode(registration: node, into: &writer)
        case .keyspaceCreated(let name), .keyspaceDropped(let name), .topicDropped(let name),
            .userDropped(let name):
            writer.lengthPrefixed(ByteSlice(name))
        case .membersFounded(let members): encode(members, into: &writer)
        case .memberAdded(let member): encode(member, into: &writer)
        case .memberPromoted(let id), .memberRemoved(let id): writer.integer(id.number)
        case .memberRemoval(let id, let step):
            writer.integer(id.number)
            writer.byte(step.rawValue)
        case .withLiveness(let down, let record): encode(record, down: down, into: &writer)
        case .withCapacities(let capacities, let record):
            ReplicaCapacityCodec.encode(capacities, record, into: &writer)
        case .withConditions(let conditions, let record):
            MetadataConditionCodec.encode(conditions, record, into: &writer)
        case .memberUpdated(let id, let peerURLs):
            writer.integer(id.number)
            encode(peerURLs, into: &writer)
        case .topicCreated(let creation):
            encode(creation, into: &writer)
            encode(creation.placement, into: &writer)
        case .partitionsAdded(let topic, let count, let placement):
            writer.lengthPrefixed(ByteSlice(topic))
            writer.varint(UInt64(count))
            encode(placement, into: &writer)
        case .topicConfigured(let topic, let settings, let removed):
            writer.lengthPrefixed(ByteSlice(topic))
            encode(settings, into: &writer)
            encode(removed, into: &writer)
        case .groupConfigured(let change, let removed):
            GroupConfigCodec.encode(change, into: &writer)
            encode(removed, into: &writer)
        case .clusterConfigured(let change): ClusterConfigCodec.encode(change, into: &writer)
        case .votersConfigured(let change, let down):
            ClusterConfigCodec.encode(change, into: &writer)
            encode(founders: down, into: &writer)
        case .coordinatorsFounded: break
        case .partitionMoved(let topic, let partition, let replicas):
            writer.lengthPrefixed(ByteSlice(topic))
            writer.varint(UInt64(partition))
            encode(founders: replicas, into: &writer)
        case .moveConcluded(let group, let change):
            writer.integer(group.number)
            writer.varint(change)
        case .copiesThrottled(let throttle): encode(throttle, into: &writer)
        case .leadersWanted(let groups): encode(groups, into: &writer)
        case .userChanged(let change): encode(change, into: &writer)
        case .ownerDeleted(let owner, let time): encode(owner, deletedAt: time, into: &writer)
        case .nodeLocated(let id, let region):
            writer.integer(id.number)
            writer.lengthPrefixed(ByteSlice(region))
        case .memberDrained(let id, let isDrained):
            writer.integer(id.number)
            writer.byte(isDrained ? 1 : 0)
        case .placedKeyspaceCreated(let name, let policy), .keyspacePolicySet(let name, let policy):
            writer.lengthPrefixed(ByteSlice(name))
            PlacementCodec.encode(policy, into: &writer)
        case .movesStarted(let moves): PlacementCodec.encode(moves, into: &writer)
        case .controlVotersChosen(let voters): encode(founders: voters, into: &writer)
        case .tenancyChanged(let change): TenancyCodec.encode(change, into: &writer)
        case .cacheChanged(let change): CacheCodec.encode(change, into: &writer)
        case .trashChanged(let change): TrashCodec.encode(change, into: &writer)
        }
        return writer.slice
    }

    private static func encode(
        _ record: ClusterRecord,
        down: [NodeID],
        into writer: inout ByteWriter
    ) {
        encode(founders: down, into: &writer)
        writer.byte(kind(of: record).rawValue)
        writer.lengthPrefixed(encode(record))
    }

    static func decode(_ kind: CommandKind, _ body: ByteSlice) throws(DecodeError) -> ClusterRecord
    {
        var reader = ByteReader(body)
        switch kind {
        case .registerNode: return .nodeRegistered(try registration(from: &reader))
        case .createKeyspace: return .keyspaceCreated(try reader.lengthPrefixed().text)
        case .dropKeyspace: return .keyspaceDropped(try reader.lengthPrefixed().text)
        case .foundMembers: return .membersFounded(try members(from: &reader))
        case .addMember: return .memberAdded(try member(from: &reader))
        case .promoteMember: return .memberPromoted(NodeID(try reader.integer()))
        case .removeMember: return .memberRemoved(NodeID(try reader.integer()))
        case .advanceRemoval: return try removal(from: &reader)
        case .withLiveness: return try recordWithLiveness(from: &reader)
        case .withCapacities: return try ReplicaCapacityCodec.record(from: &reader)
        case .withConditions: return try MetadataConditionCodec.record(from: &reader)
        case .updateMember:
            return .memberUpdated(
                NodeID(try reader.integer()),
                peerURLs: try urls(from: &reader)
            )
        case .createTopic, .createPlacedTopic:
            var creation = try creation(from: &reader)
            if kind == .createPlacedTopic { creation.placement = try placement(from: &reader) }
            return .topicCreated(creation)
        case .dropTopic: return .topicDropped(try reader.lengthPrefixed().text)
        case .addPartitions, .addPlacedPartitions:
            return .partitionsAdded(
                topic: try reader.lengthPrefixed().text,
                count: try count(from: &reader, limit: Controller.partitionsOfTopicMax),
                placement: kind == .addPlacedPartitions ? try placement(from: &reader) : []
            )
        case .configureTopic:
            return .topicConfigured(
                topic: try reader.lengthPrefixed().text,
                settings: try settings(from: &reader),
                removed: try names(from: &reader)
            )
        case .configureGroup: return try GroupConfigCodec.record(from: &reader)
        case .configureCluster:
            return .clusterConfigured(try ClusterConfigCodec.change(from: &reader))
        case .configureVoters:
            let change = try ClusterConfigCodec.change(from: &reader)
            return .votersConfigured(change, down: try founders(from: &reader))
        case .foundCoordinators: return .coordinatorsFounded
        case .movePartition:
            return .partitionMoved(
                topic: try reader.lengthPrefixed().text,
                partition: try count(from: &reader, limit: Controller.partitionsOfTopicMax),
                to: try founders(from: &reader)
            )
        case .concludeMove:
            let group = GroupID(try reader.integer())
            return .moveConcluded(group, change: try reader.varint())
        case .throttleCopies: return .copiesThrottled(try throttle(from: &reader))
        case .wantLeaders: return .leadersWanted(try groupIDs(from: &reader))
        case .changeUser: return .userChanged(try userChange(from: &reader))
        case .deleteOwner: return try ownerDeletion(from: &reader)
        case .dropUser: return .userDropped(try reader.lengthPrefixed().text)
        case .changeTenancy, .changeTenantAccess:
            return .tenancyChanged(try TenancyCodec.change(kind, from: &reader))
        case .changeCache: return .cacheChanged(try CacheCodec.change(from: &reader))
        case .changeTrash, .trashTenant: return .trashChanged(try TrashCodec.change(from: &reader))
        default: return try PlacementCodec.record(kind, from: &reader)
        }
    }

    static func encode(_ image: MetadataImage) -> ByteSlice {
        var writer = ByteWriter()
        writer.varint(UInt64(image.nodes.count))
        for node in image.nodes { encode(node, into: &writer) }
        writer.varint(UInt64(image.keyspaces.count))
        for keyspace in image.keyspaces { encode(keyspace, into: &writer) }
        encode(image.members, into: &writer)
        writer.varint(UInt64(image.removed.count))
        for member in image.removed { writer.integer(member.id.number) }
        writer.integer(image.lastGroup.number)
        for keyspace in image.keyspaces { encode(founders: keyspace.founders, into: &writer) }
        for node in image.nodes { encode(node.watermark, into: &writer) }
        encodeTopics(of: image, into: &writer)
        for node in image.nodes { writer.byte(node.level.number) }
        encode(image.users, into: &writer)
        encodeMoves(of: image, into: &writer)
        for node in image.nodes { writer.lengthPrefixed(ByteSlice(node.rack)) }
        for member in image.removed { writer.byte(member.level.number) }
        writer.varint(UInt64(image.throttles.count))
        for throttle in image.throttles { encode(throttle, into: &writer) }
        for node in image.nodes { ReplicaCapacityCodec.encode(node.replicaCapacity, into: &writer) }
        GroupConfigCodec.encode(image.groupConfigs, into: &writer)
        encode(image.leavingMembers, into: &writer)
        encode(image.clusterSettings, into: &writer)
        for node in image.nodes { KafkaEndpointCodec.encode(endpointsOf: node, into: &writer) }
        for node in image.nodes { encode(shardBatches: node.shardBatches, into: &writer) }
        PlacementCodec.encodePlacement(of: image, into: &writer)
        if image.hasTenancySection { TenancyCodec.encode(image.tenancy, into: &writer) }
        CacheCodec.encode(image.cache, isLast: !image.trash.wasUsed, into: &writer)
        TrashCodec.encodeTrash(of: image, into: &writer)
        return writer.slice
    }

    static func decodeImage(_ bytes: ByteSlice) throws(DecodeError) -> MetadataImage {
        var reader = ByteReader(bytes)
        var nodes: [NodeRecord] = []
        var keyspaces: [KeyspaceRecord] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.nodesMax)) {
            nodes.append(try node(from: &reader))
        }
        for _ in 0..<(try count(from: &reader, limit: Controller.keyspacesMax)) {
            keyspaces.append(try keyspace(from: &reader))
        }
        guard Set(keyspaces.map(\.group)).count == keyspaces.count else {
            throw .malformed("two keyspaces share a group")
        }
        let members = try members(from: &reader)
        var removed: [FormerMember] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.removedMembersMax)) {
            removed.append(FormerMember(id: NodeID(try reader.integer()), level: .first))
        }
        let lastGroup = GroupID(try reader.integer())
        for index in keyspaces.indices { keyspaces[index].founders = try founders(from: &reader) }
        for index in nodes.indices { nodes[index].watermark = try watermark(from: &reader) }
        var image = MetadataImage(
            nodes: nodes,
            keyspaces: keyspaces,
            members: members,
            removed: removed,
            lastGroup: lastGroup
        )
        try decodeTopics(of: &image, from: &reader)
        image = try image.withNodes { (node) throws(DecodeError) in
            node.level = FeatureLevel(try reader.byte())
        }
        image = image.with(try userTable(from: &reader))
        image = image.with(try moves(from: &reader))
        image = try image.withNodes { (node) throws(DecodeError) in
            node.rack = try reader.lengthPrefixed().text
        }
        for index in removed.indices { removed[index].level = FeatureLevel(try reader.byte()) }
        var throttles: [CopyThrottle] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.nodesMax + 1)) {
            throttles.append(try throttle(from: &reader))
        }
        image = image.with(removed: removed, throttles: throttles)
        image = try decodeLevel6Fields(of: image, from: &reader)
        image = try PlacementCodec.decodePlacement(of: image, from: &reader)
        image = image.with(tenancy: try TenancyCodec.tenancy(from: &reader))
        image = image.with(cache: try CacheCodec.ownership(from: &reader))
        return try TrashCodec.decodeTrash(of: image, from: &reader)
    }

    /// Adds the fields that snapshots below feature level 6 do not have.
    private static func decodeLevel6Fields(
        of image: MetadataImage,
        from reader: inout ByteReader
    ) throws(DecodeError) -> MetadataImage {
        guard !reader.isAtEnd else { return image }
        var image = try image.withNodes { (node) throws(DecodeError) in
            node.replicaCapacity = try ReplicaCapacityCodec.capacity(from: &reader)
        }
        image = image.with(groupConfigs: try GroupConfigCodec.configs(from: &reader))
        image = image.with(leaving: try leavingMembers(from: &reader))
        image = image.with(clusterSettings: try settings(from: &reader))
        image = try image.withNodes { (node) throws(DecodeError) in
            try KafkaEndpointCodec.decode(endpointsOf: &node, from: &reader)
        }
        return try image.withNodes { (node) throws(DecodeError) in
            node.shardBatches = try shardBatches(from: &reader)
        }
    }

    private static func encode(registration node: NodeRecord, into writer: inout ByteWriter) {
        encode(node, into: &writer)
        encode(node.watermark, into: &writer)
        writer.lengthPrefixed(ByteSlice(node.kafkaAddress))
        writer.byte(node.level.number)
        writer.lengthPrefixed(ByteSlice(node.rack))
        ReplicaCapacityCodec.encode(node.replicaCapacity, into: &writer)
        KafkaEndpointCodec.encode(endpointsOf: node, into: &writer)
        encode(shardBatches: node.shardBatches, into: &writer)
    }

    private static func registration(
        from reader: inout ByteReader
    ) throws(DecodeError) -> NodeRecord {
        var node = try node(from: &reader)
        node.watermark = try watermark(from: &reader)
        node.kafkaAddress = try reader.lengthPrefixed().text
        node.level = FeatureLevel(try reader.byte())
        node.rack = try reader.lengthPrefixed().text
        if !reader.isAtEnd {
            node.replicaCapacity = try ReplicaCapacityCodec.capacity(from: &reader)
            try KafkaEndpointCodec.decode(endpointsOf: &node, from: &reader)
            node.shardBatches = try shardBatches(from: &reader)
        }
        return node
    }

    static func encode(shardBatches: [UInt64], into writer: inout ByteWriter) {
        writer.varint(UInt64(shardBatches.count))
        for batch in shardBatches { writer.varint(batch) }
    }

    static func shardBatches(from reader: inout ByteReader) throws(DecodeError) -> [UInt64] {
        var batches: [UInt64] = []
        for _ in 0..<(try count(from: &reader, limit: ShardMap.shardsMax - 1)) {
            batches.append(try reader.varint())
        }
        return batches
    }

    private static func encode(_ node: NodeRecord, into writer: inout ByteWriter) {
        writer.integer(node.id.number)
        writer.lengthPrefixed(ByteSlice(node.name))
        writer.lengthPrefixed(ByteSlice(node.peerAddress))
        encode(node.clientURLs, into: &writer)
    }

    private static func encode(_ keyspace: KeyspaceRecord, into writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(keyspace.name))
        writer.integer(keyspace.group.number)
    }

    private static func node(from reader: inout ByteReader) throws(DecodeError) -> NodeRecord {
        let id = NodeID(try reader.integer())
        let name = try reader.lengthPrefixed().text
        let peerAddress = try reader.lengthPrefixed().text
        return NodeRecord(
            id: id,
            name: name,
            peerAddress: peerAddress,
            clientURLs: try urls(from: &reader),
            level: .first
        )
    }

    private static func encode(_ watermark: DiskWatermark, into writer: inout ByteWriter) {
        writer.integer(watermark.incarnation.number)
        writer.varint(watermark.batch)
    }

    private static func watermark(
        from reader: inout ByteReader
    ) throws(DecodeError) -> DiskWatermark {
        DiskWatermark(incarnation: Incarnation(try reader.integer()), batch: try reader.varint())
    }

    private static func keyspace(
        from reader: inout ByteReader
    ) throws(DecodeError) -> KeyspaceRecord {
        let name = try reader.lengthPrefixed().text
        return KeyspaceRecord(name: name, group: GroupID(try reader.integer()))
    }

    static func encode(founders: [NodeID], into writer: inout ByteWriter) {
        writer.varint(UInt64(founders.count))
        for node in founders { writer.integer(node.number) }
    }

    static func founders(from reader: inout ByteReader) throws(DecodeError) -> [NodeID] {
        var founders: [NodeID] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.nodesMax)) {
            founders.append(NodeID(try reader.integer()))
        }
        return founders
    }

    static func count(
        from reader: inout ByteReader,
        limit: Int
    ) throws(DecodeError) -> Int {
        let count = try reader.varint()
        guard count <= UInt64(limit) else {
            throw .tooLarge("list length \(count) exceeds the limit of \(limit)")
        }
        return Int(count)
    }
}
