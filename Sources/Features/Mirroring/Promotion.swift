internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResources

/// Makes copies writable and fences their mirror.
///
/// It needs only the target, and can be repeated.
public struct Promotion {
    /// Attempts of a step that a running mirror can make fail.
    private static let attemptsMax = 20

    private let settings: MirrorSettings

    public init(_ settings: MirrorSettings) { self.settings = settings }

    /// Promotes the copies of a report, and returns them with the positions at which they ended.
    ///
    /// With `acceptsIncomplete`, a keyspace may be promoted in the middle of a full copy.
    public func run(
        _ copies: [MirrorReport.Copy],
        acceptsIncomplete: Bool,
        warn: (String) -> Void
    ) async throws -> [MirrorReport.Copy] {
        var promoted: [MirrorReport.Copy] = []
        let topics = copies.filter {
            $0.kind == .topic && ($0.isPromotable || $0.state == .promoted)
        }
        if let port = settings.target.kafka, !topics.isEmpty {
            promoted += try await port.withKafkaClient { client in
                let kept = await topicsToKeep(among: topics, on: client, warn)
                let imported = topics.filter { $0.isPromotable && !$0.isTranslated }
                try await TopicLedger.recordPositions(of: imported, on: client)
                let gaps = try await OffsetGap.leave(
                    after: imported.filter { !$0.isVerified },
                    on: client
                )
                do {
                    try await OffsetGap.moveGroups(settings.groups, across: gaps, on: client)
                } catch {
                    warn(
                        "a group's lag may include the skipped offsets until it reads: \(explain(error))"
                    )
                }
                return try await topics.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
                    try await Self.promote(
                        topic: $0,
                        keepsAll: kept.contains($0.name),
                        gaps,
                        on: client
                    )
                }
            }
        }
        guard let port = settings.target.etcd else { return promoted }
        let keyspaces: [MirrorReport.Copy] = copies.filter { $0.kind == .keyspace }
        return try await promoted + promote(keyspaces: keyspaces, at: port, acceptsIncomplete, warn)
    }

    private func promote(
        keyspaces: [MirrorReport.Copy],
        at port: ClusterAddress.Port,
        _ acceptsIncomplete: Bool,
        _ warn: (String) -> Void
    ) async throws -> [MirrorReport.Copy] {
        var promoted: [MirrorReport.Copy] = []
        func promote(_ keyspaces: [MirrorReport.Copy]) async throws {
            for copy in keyspaces where copy.isPromotable || copy.state == .promoted {
                guard copy.isPromotable else {
                    promoted.append(copy)
                    continue
                }
                promoted.append(
                    try await port.withEtcd(keyspace: copy.name) { client in
                        try await copyLatestLeases(of: copy, to: client, warn)
                        return try await Self.repeating {
                            try await Self.promote(
                                keyspace: copy,
                                on: client,
                                acceptsIncomplete,
                                warn
                            )
                        }
                    }
                )
            }
        }
        try await promote(keyspaces.filter { !$0.name.isPartitionName })
        guard promoted.contains(where: { $0.name == StoreCopier.rulesName })
        else {
            return promoted
        }
        // Until its rules were promoted, the store's mirror could add and retire partitions.
        let names: [String] = try await port.keyspaces().keys.filter(\.isPartitionName).sorted()
        try await promote(
            names.map { name in
                keyspaces.first { $0.name == name && ($0.isPromotable || $0.state != .pending) }
                    ?? MirrorReport.Copy(
                        kind: .keyspace,
                        name: name,
                        state: .pending,
                        isPromotable: true
                    )
            }
        )
        return promoted
    }

    /// A lease without keys is in no revision, so a copy that has caught up may still lack it.
    private func copyLatestLeases(
        of copy: MirrorReport.Copy,
        to client: any KeyspaceAPI,
        _ warn: (String) -> Void
    ) async throws {
        guard copy.state == .mirrored, copy.recordedAt == nil, let port = settings.source.etcd,
            case .copy(let target) = try await KeyspaceTarget.inspect(client), target.keepsRevisions
        else { return }
        do {
            try await port.withEtcd(keyspace: target.checkpoint.name) {
                try await LeaseCopier(source: $0).reconcile(client)
            }
        } catch {
            warn("keyspace '\(copy.name)' may lack recent leases without keys: \(explain(error))")
        }
    }

    /// The topics that lose their time limit for the sake of unread records; a failover goes on if that is unknown.
    private func topicsToKeep(
        among topics: [MirrorReport.Copy],
        on client: KafkaClient,
        _ warn: (String) -> Void
    ) async -> Set<String> {
        let names = Set(topics.filter(\.isPromotable).map(\.name))
        do {
            let found = try await ExpiredBacklog.find(
                in: names,
                groups: settings.groups,
                on: client
            )
            for (name, retention) in found.sorted(by: { $0.key < $1.key }) {
                warn(
                    "topic '\(name)' gets retention.ms=-1, because a group has not read records that would "
                        + "expire: set retention.ms=\(retention) again once it has"
                )
            }
            return Set(found.keys)
        } catch {
            warn("unread records that are past retention.ms may expire: \(explain(error))")
            return []
        }
    }

    private static func promote(
        topic copy: MirrorReport.Copy,
        keepsAll: Bool,
        _ gaps: [TopicPartition: OffsetGap],
        on client: KafkaClient
    ) async throws -> MirrorReport.Copy {
        var ends: [Int32: Int64] = [:]
        if keepsAll {
            try await client.settings.setTopic(copy.name, [(ExpiredBacklog.setting, "-1")])
        }
        if copy.isTranslated {
            guard
                let topic = try await TopicDescription.all(
                    matching: NameFilter([copy.name]),
                    on: client
                )[copy.name]
            else { throw MirrorError.blocked("topic '\(copy.name)' was deleted") }
            for partition in topic.partitions {
                ends[partition.index] = try await repeating {
                    try await fence(partition, of: topic, on: client)
                }
            }
            try await applyDeferredSettings(of: topic, keepsAll: keepsAll, on: client)
            try await PartitionStatus.notePromotion(of: copy.name, on: client)
        } else {
            for (index, end) in try await client.topics.promote(copy.name) {
                ends[index] = gaps[TopicPartition(copy.name, index)]?.start ?? end
            }
        }
        // A running mirror may have copied the source's value again.
        if keepsAll {
            try await client.settings.setTopic(copy.name, [(ExpiredBacklog.setting, "-1")])
        }
        var result = copy
        result.state = .promoted
        for index in result.positions.indices {
            result.positions[index].copied =
                result.positions[index].partition.flatMap { ends[$0] }
                ?? result.positions[index].copied
        }
        return result
    }

    /// Applies them only once, so that a repeated promotion does not undo an operator's later changes.
    private static func applyDeferredSettings(
        of topic: TopicDescription,
        keepsAll: Bool,
        on client: KafkaClient
    ) async throws {
        let first = TopicPartition(topic.name, 0)
        guard let stored = try await client.groupOffsets(PartitionStatus.group, in: first)[first],
            let deferred = PartitionStatus(decoding: stored.metadata ?? .empty)?.notes?.deferred,
            !deferred.isEmpty,
            let checkpoint = try await client.groupOffsets(PartitionCheckpoint.group, in: first)[
                first
            ],
            try PartitionCheckpoint.decode(checkpoint).hasFinalSettings != true
        else { return }
        let values = deferred.filter { !keepsAll || $0.key != ExpiredBacklog.setting }
        try await client.settings.setTopic(topic.name, values.map { ($0.key, $0.value) })
        _ = try await repeating {
            try await fence(first, of: topic, on: client, hasFinalSettings: true)
        }
    }

    /// Aborts the mirror's open transaction, and marks the checkpoint; returns its position.
    private static func fence(
        _ partition: TopicPartition,
        of topic: TopicDescription,
        on client: KafkaClient,
        hasFinalSettings: Bool = false
    ) async throws -> Int64 {
        let none = PartitionCheckpoint(
            source: "",
            target: topic.identity,
            map: OffsetMap(sourceStart: 0, targetStart: 0)
        )
        return try await CheckpointProducer.with(client, partition, of: topic) { producer in
            let (position, stored) = try await producer.resume(topic) ?? (0, none)
            var checkpoint = stored
            checkpoint.isPromoted = true
            if hasFinalSettings { checkpoint.hasFinalSettings = true }
            try await producer.commit(at: position) { _ in checkpoint }
            return position
        }
    }

    private static func promote(
        keyspace copy: MirrorReport.Copy,
        on client: any KeyspaceAPI,
        _ acceptsIncomplete: Bool,
        _ warn: (String) -> Void
    ) async throws -> MirrorReport.Copy {
        var result = copy
        result.state = .promoted
        if copy.isBeingPromoted { result.problem = nil }
        func current() async throws -> KeyspaceTarget? {
            guard case .copy(let target) = try await KeyspaceTarget.inspect(client) else {
                return nil
            }
            guard acceptsIncomplete || target.checkpoint.isWhole || copy.name.isPartitionName
            else {
                throw MirrorError.blocked("keyspace '\(copy.name)' is not completely copied")
            }
            return target
        }
        guard let found = try await current() else { return result }
        if !found.keepsRevisions { try await KeyspaceTarget.interruptMirror(client) }
        guard var target = try await current() else { return result }
        let floor = copy.revisionFloor ?? 0
        try await target.promote(above: floor)
        if target.revision < floor, !copy.isOnEtcd {
            warn(
                "the target cannot raise the revision of \(copy.subject), so it may repeat the source's: "
                    + "restart all its clients, and reset stored fencing tokens"
            )
        }
        result.positions = [
            MirrorReport.Position(
                copied: target.checkpoint.revision,
                sourceEnd: copy.positions.first?.sourceEnd
            )
        ]
        return result
    }

    private static func repeating<Value>(_ body: () async throws -> Value) async throws -> Value {
        for _ in 1..<attemptsMax {
            do {
                return try await body()
            } catch {
                guard error.isFenced || error.failureReason == .leaseNotFound else {
                    throw error
                }
            }
        }
        return try await body()
    }
}
