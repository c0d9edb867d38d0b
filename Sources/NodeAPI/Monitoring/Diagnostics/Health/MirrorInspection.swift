internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// What the mirrors that copy topics and keyspaces into this cluster last said about them.
///
/// A mirror is another process. It keeps committing each partition's status as offset metadata, so the
/// shard that leads that consumer group's coordinator reports on it. A keyspace's leader reports on
/// its checkpoint, unless the mirror holds a lease to say that there is nothing to copy.
struct MirrorInspection: Sendable {
    /// The fields of a mirror's `PartitionStatus` or `KeyspaceCheckpoint` that tell its health.
    private struct Status: Decodable {
        /// When the mirror last reached the source, in milliseconds since 1970.
        var time: Int64
        var problem: String?
        var phase: String?

        /// The topic's ID while it is a copy with translated offsets, which no setting marks.
        var unpromotedID: String?
    }

    private static let statusGroup: ByteSlice = "martlet-mirror-status"
    private static let checkpointKey: ByteSlice = "__martlet_mirror/checkpoint"
    private static let confirmationLease = LeaseID(0x6d61_7274_6c65_7421)
    private static let silenceMillisecondsMax = 60_000.0

    private var candidates: [(topic: TopicRecord, statuses: OffsetTable?)] = []

    /// A checkpoint may be evicted, so it is read on the worker that builds the report.
    private var checkpoints: [(keyspace: String, read: @Sendable () -> ByteSlice?)] = []

    init(_ shard: Shard, _ image: MetadataImage, keyspaces: [KeyspaceRecord]) {
        let coordinators = image.coordinators
        for tenant in image.tenancy.tenants {
            var statuses: OffsetTable?
            if coordinators.isEmpty {
                guard shard.id == .home else { break }
            } else {
                let id = tenant.id.qualify(id: Self.statusGroup)
                let position = CoordinatorService.position(of: id, among: coordinators.count)
                let group = coordinators[position].group
                guard shard.servingTerm(group) != nil else { continue }
                statuses = shard.coordinator(group)?.group(id)?.offsets
            }
            for topic in image.topics(of: tenant) where statuses != nil || topic.importer == .mirror
            {
                candidates.append((topic, statuses))
            }
        }
        // The checkpoint of the store's rules stands for its partitions.
        for record in keyspaces
        where shard.servingTerm(record.group) != nil && record.partition == nil {
            guard let machine = shard.keyspace(record.group), machine.keyspace.isMirror else {
                continue
            }
            if let mirror = machine.keyspace.revisionMirror, !mirror.isPromoted {
                checkpoints.append((record.name, { mirror.checkpoint }))
            } else if !machine.keyspace.leases.contains(Self.confirmationLease) {
                let (keyspace, request) = (
                    machine.readable(), RangeRequest(key: Self.checkpointKey)
                )
                checkpoints.append((record.name, { try? keyspace.range(request).kvs.first?.value }))
            }
        }
    }

    func conditions(atMs now: Int64) -> [Condition] {
        let topics = candidates.filter { Self.isCopy($0.topic, $0.statuses) }.compactMap {
            topic,
            statuses in
            Self.problem(of: topic, statuses, now).map {
                Self.condition("topic", topic.name, "is stalled: \($0)")
            }
        }
        let keyspaces = checkpoints.compactMap { name, read in
            Self.state(ofCheckpoint: read(), now).map { Self.condition("keyspace", name, $0) }
        }
        return topics + keyspaces
    }

    private static func condition(_ kind: String, _ name: String, _ state: String) -> Condition {
        let condition = Condition(
            .mirrors,
            .warning,
            "the copy of \(kind) \(TenantName.localName(of: name)) \(state)",
            fix: "start its mirror or read its log, or promote or delete the copy; "
                + "see docs/operations/mirroring.md"
        ).about(stored: name)
        // A topic and a keyspace can have the same name.
        return condition.about("\(kind) \(name)", of: condition.tenant)
    }

    private static func silence(of status: Status, _ now: Int64) -> String? {
        let elapsed = Double(now) - Double(status.time)
        return elapsed > silenceMillisecondsMax ? Format.duration(milliseconds: elapsed) : nil
    }

    private static func state(ofCheckpoint stored: ByteSlice?, _ now: Int64) -> String? {
        guard let stored, let status = try? BoundedDecoder().decode(Status.self, from: stored.array)
        else { return "has an unreadable checkpoint" }
        if let problem = status.problem { return "is stalled: \(problem)" }
        guard let age = silence(of: status, now) else { return nil }
        return status.phase == "copying"
            ? "has not received all keys yet"
            : "is stalled: no mirror confirms it, and it was last written \(age) ago"
    }

    private static func status(
        of topic: TopicRecord,
        partition: Int,
        in table: OffsetTable?
    ) -> Status? {
        table?.offset(of: .init(topic: ByteSlice(topic.name), partition: Int32(partition)))
            .flatMap { try? BoundedDecoder().decode(Status.self, from: $0.metadata.array) }
    }

    private static func isCopy(_ topic: TopicRecord, _ table: OffsetTable?) -> Bool {
        guard topic.importer == nil else { return topic.importer == .mirror }
        guard let id = status(of: topic, partition: 0, in: table)?.unpromotedID else {
            return false
        }
        return id == KafkaUUID(high: topic.id.high, low: topic.id.low).description
    }

    private static func problem(
        of topic: TopicRecord,
        _ table: OffsetTable?,
        _ now: Int64
    ) -> String? {
        for index in topic.partitions.indices {
            guard let status = status(of: topic, partition: index, in: table)
            else { return "no mirror has reported on it" }
            if let problem = status.problem { return problem }
            guard let silence = silence(of: status, now) else { continue }
            return "no mirror has reached its source for \(silence)"
        }
        return nil
    }
}
