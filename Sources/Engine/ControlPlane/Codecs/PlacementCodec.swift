internal import MartletBytes
internal import MartletController
internal import MartletModel
internal import MartletReplication

/// Encodes the placement records, and their section at the end of control snapshots.
enum PlacementCodec {
    private typealias Codec = ControlRecordCodec

    static func record(
        _ kind: CommandKind,
        from reader: inout ByteReader
    ) throws(DecodeError) -> ClusterRecord {
        switch kind {
        case .locateNode:
            .nodeLocated(NodeID(try reader.integer()), region: try reader.lengthPrefixed().text)
        case .drainMember: .memberDrained(NodeID(try reader.integer()), try reader.byte() != 0)
        case .createPlacedKeyspace:
            .placedKeyspaceCreated(try reader.lengthPrefixed().text, try policy(from: &reader))
        case .setKeyspacePolicy:
            .keyspacePolicySet(try reader.lengthPrefixed().text, try policy(from: &reader))
        case .startMoves: .movesStarted(try moves(from: &reader))
        case .chooseControlVoters: .controlVotersChosen(try Codec.founders(from: &reader))
        default: throw .malformed("unexpected command kind in the control group")
        }
    }

    static func encode(_ policy: PlacementPolicy, into writer: inout ByteWriter) {
        encode(count: policy.replicas, into: &writer)
        Codec.encode(policy.regions, into: &writer)
        writer.lengthPrefixed(ByteSlice(policy.leaderRegion ?? ""))
    }

    static func policy(from reader: inout ByteReader) throws(DecodeError) -> PlacementPolicy {
        let replicas = try count(from: &reader)
        let regions = try Codec.names(from: &reader)
        let leader = try reader.lengthPrefixed().text
        return PlacementPolicy(
            replicas: replicas,
            regions: regions,
            leaderRegion: leader.isEmpty ? nil : leader
        )
    }

    static func encode(_ moves: [ReplicaMove], into writer: inout ByteWriter) {
        writer.varint(UInt64(moves.count))
        for move in moves {
            writer.integer(move.group.number)
            writer.varint(move.changes)
            writer.byte(move.isManual ? 1 : 0)
            Codec.encode(founders: move.from, into: &writer)
            Codec.encode(founders: move.to, into: &writer)
        }
    }

    static func moves(from reader: inout ByteReader) throws(DecodeError) -> [ReplicaMove] {
        var moves: [ReplicaMove] = []
        for _ in 0..<(try Codec.count(from: &reader, limit: Controller.movesPerBatchMax)) {
            moves.append(
                ReplicaMove(
                    group: GroupID(try reader.integer()),
                    changes: try reader.varint(),
                    isManual: try reader.byte() != 0,
                    from: try Codec.founders(from: &reader),
                    to: try Codec.founders(from: &reader)
                )
            )
        }
        return moves
    }

    /// Replaces the count of locations if placement is not enabled but a later section follows.
    private static let absent = Controller.nodesMax + 1

    /// Writes nothing until placement is enabled or a later section follows.
    static func encodePlacement(of image: MetadataImage, into writer: inout ByteWriter) {
        guard let state = image.placement else {
            if image.hasTenancySection { writer.varint(UInt64(absent)) }
            return
        }
        writer.varint(UInt64(state.locations.count))
        for location in state.locations {
            writer.integer(location.node.number)
            writer.lengthPrefixed(ByteSlice(location.region))
        }
        Codec.encode(founders: state.drained, into: &writer)
        Codec.encode(founders: state.controlVoters, into: &writer)
        for topic in image.topics {
            encode(count: topic.replicationFactor, into: &writer)
            for group in topic.partitions { encode(count: group.assignedCount, into: &writer) }
        }
        for keyspace in image.keyspaces { encodePlacement(of: keyspace, into: &writer) }
    }

    static func decodePlacement(
        of image: MetadataImage,
        from reader: inout ByteReader
    ) throws(DecodeError) -> MetadataImage {
        guard !reader.isAtEnd else { return image }
        let locationCount = try Codec.count(from: &reader, limit: absent)
        guard locationCount != absent else { return image }
        var state = PlacementState()
        for _ in 0..<locationCount {
            let node = NodeID(try reader.integer())
            state.locations.append(.init(node: node, region: try reader.lengthPrefixed().text))
        }
        state.drained = try Codec.founders(from: &reader)
        state.controlVoters = try Codec.founders(from: &reader)
        return try image.with(placement: state) { (topic) throws(DecodeError) in
            topic.replicationFactor = try count(from: &reader)
            for index in topic.partitions.indices {
                topic.partitions[index].assignedCount = try count(from: &reader)
            }
        } keyspace: { (keyspace) throws(DecodeError) in
            try decodePlacement(of: &keyspace, from: &reader)
        }
    }

    private static func encodePlacement(of keyspace: KeyspaceRecord, into writer: inout ByteWriter)
    {
        encode(keyspace.policy, into: &writer)
        Codec.encode(founders: keyspace.preferredLeader.map { [$0] } ?? [], into: &writer)
        writer.byte(keyspace.placed == nil ? 0 : 1)
        guard let group = keyspace.placed else { return }
        for nodes in [group.founders, group.replicas, group.moves.origin, group.moves.leaving] {
            Codec.encode(founders: nodes, into: &writer)
        }
        writer.varint(group.moves.changes)
    }

    private static func decodePlacement(
        of keyspace: inout KeyspaceRecord,
        from reader: inout ByteReader
    ) throws(DecodeError) {
        keyspace.policy = try policy(from: &reader)
        keyspace.preferredLeader = try Codec.founders(from: &reader).first
        guard try reader.byte() != 0 else { return }
        var group = ReplicatedGroup(
            group: keyspace.group,
            founders: try Codec.founders(from: &reader)
        )
        group.replicas = try Codec.founders(from: &reader)
        group.moves.origin = try Codec.founders(from: &reader)
        group.moves.leaving = try Codec.founders(from: &reader)
        group.moves.changes = try reader.varint()
        keyspace.placed = group
    }

    /// Zero stands for nil.
    ///
    /// A count below one is written as one, which the controller treats alike.
    private static func encode(count: Int?, into writer: inout ByteWriter) {
        writer.varint(count.map { UInt64(max(1, $0)) } ?? 0)
    }

    private static func count(from reader: inout ByteReader) throws(DecodeError) -> Int? {
        let number = try reader.varint()
        return number == 0 ? nil : Int(clamping: number)
    }
}
