internal import FoundationEssentials
internal import MartletBackup
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletStreams

/// Restores one tenant's topics at their original offsets, with their groups' offsets.
///
/// No topic is opened to producers before all have their records and offsets.
struct TopicRestorer: Sendable {
    /// Offsets in one request, which fits a log entry even if each has the longest metadata.
    private static let offsetsPerCommit = 1_000

    private let restorer: Restorer
    private let tenant: TenantID

    private var cluster: ClusterAccess { restorer.cluster }

    init(_ restorer: Restorer, in tenant: TenantID) {
        self.restorer = restorer
        self.tenant = tenant
    }

    func restore(_ contents: BackupCatalog.Tenant) async throws {
        let (topics, groups) = (contents.topics, contents.groups)
        guard !topics.isEmpty else { return }
        let limit = BackupLimits.parallelTransfers
        let partitions = topics.flatMap { topic in topic.partitions.indices.map { (topic, $0) } }
        let names = Set(topics.map(\.name))
        try await cluster.withKafka(in: tenant) { kafka in
            _ = try await topics.concurrentMap(limit: limit) { try await create($0, kafka) }
            _ = try await partitions.concurrentMap(limit: limit) { topic, index in
                try await cluster.retrying { try await fill(topic, index, kafka) }
            }
            _ = try await groups.concurrentMap(limit: limit) {
                try await commit($0, in: names, kafka)
            }
            _ = try await (contents.shareGroups ?? []).concurrentMap(limit: limit) {
                try await restoreProgress(of: $0, in: topics, kafka)
            }
            _ = try await topics.concurrentMap(limit: limit) { topic in
                try await cluster.retrying {
                    if topic.replicas == nil {
                        let automatic = PlacementPolicy.automaticReplicas
                        try await kafka.setTopic(
                            topic.name,
                            [(PlacementPolicy.replicasSetting, automatic)]
                        )
                    }
                    try await kafka.promoteTopic(topic.name)
                }
            }
        }
    }

    /// A topic that exists is left to the importer, which rejects one with another source.
    func create(
        _ topic: BackupCatalog.Topic,
        _ kafka: KafkaClient,
        isDryRun: Bool = false
    ) async throws {
        var settings = topic.settings
        settings[KafkaClient.importSourceSetting] = restorer.source(of: topic)
        do {
            _ = try await cluster.retrying {
                try await kafka.createTopic(
                    topic.name,
                    partitions: Int32(clamping: topic.partitions.count),
                    replicas: Int16(clamping: topic.replicas ?? -1),
                    settings: settings.map { ($0.key, $0.value) },
                    isDryRun: isDryRun
                )
            }
        } catch {
            guard case KafkaClientError.refused(let code, let message) = error else { throw error }
            guard code != .topicAlreadyExists else { return }
            throw BackupError(
                failure: "a topic of the backup cannot be created",
                cause: message,
                fix:
                    "give this cluster what the topic needs; if it lacks its regions or nodes, pass "
                    + "--ignore-placement"
            )
        }
    }

    /// Continues at the partition's end.
    private func fill(_ topic: BackupCatalog.Topic, _ index: Int, _ kafka: KafkaClient) async throws
    {
        let partition = topic.partitions[index]
        let importer: PartitionImporter
        do throws(KafkaClientError) {
            importer = try await PartitionImporter(
                kafka,
                TopicPartition(topic.name, Int32(index)),
                source: restorer.source(of: topic),
                logStart: partition.start
            )
        } catch {
            // An earlier restore may have been interrupted while it promoted the topic.
            guard case .refused(.producerFenced, _) = error,
                try await kafka.settings(ofTopic: topic.name).contains(where: {
                    $0.name == KafkaClient.importSourceSetting
                        && $0.value == restorer.source(of: topic)
                }),
                try await kafka.offsets(of: .end, in: topic.name)[Int32(index)] == partition.end
            else { throw error }
            return
        }
        let resumed = await importer.endOffset
        try await restorer.reader.forEach(partition.chunks.filter { $0.end > resumed }) {
            chunk,
            bytes in
            try await importer.write(try RecordBatch.all(in: bytes), upTo: chunk.end)
            restorer.job.add(bytes: bytes.count)
        }
        try await importer.write([], upTo: partition.end)
        try await importer.flush()
    }

    private func commit(
        _ group: BackupCatalog.Group,
        in topics: Set<String>,
        _ kafka: KafkaClient
    ) async throws {
        let offsets = group.offsets.filter { topics.contains($0.topic) }
        for start in stride(from: 0, to: offsets.count, by: Self.offsetsPerCommit) {
            let part = offsets[start...].prefix(Self.offsetsPerCommit)
            try await commit(part, of: ByteSlice([UInt8](group.id)), kafka)
        }
    }

    private func commit(
        _ part: ArraySlice<BackupCatalog.GroupOffset>,
        of id: ByteSlice,
        _ kafka: KafkaClient
    ) async throws {
        let offsets = Dictionary(grouping: part, by: \.topic)
            .map { name, offsets in
                OffsetCommitRequest.Topic(
                    name: ByteSlice(name),
                    partitions: offsets.map {
                        OffsetCommitRequest.Partition(
                            index: $0.partition,
                            committedOffset: $0.offset,
                            committedMetadata: ByteSlice([UInt8]($0.metadata))
                        )
                    }
                )
            }
        do {
            try await cluster.retrying { try await kafka.commit(topics: offsets, ofGroup: id) }
        } catch {
            guard case KafkaClientError.refused(let code, _) = error,
                [.unknownMemberID, .illegalGeneration, .rebalanceInProgress].contains(code)
            else { throw error }
            try skipGroupWithMembers(id)
        }
    }

    /// No start offset is set past the restored records.
    private func restoreProgress(
        of group: BackupCatalog.Group,
        in topics: [BackupCatalog.Topic],
        _ kafka: KafkaClient
    ) async throws {
        let id = ByteSlice([UInt8](group.id))
        let partitions = Dictionary(topics.map { ($0.name, $0.partitions) }) { first, _ in first }
        let offsets = group.offsets.compactMap { (stored) -> CommittedOffset? in
            guard let restored = partitions[stored.topic],
                restored.indices.contains(Int(stored.partition))
            else { return nil }
            let offset = min(stored.offset, restored[Int(stored.partition)].end)
            return CommittedOffset(topic: stored.topic, partition: stored.partition, offset: offset)
        }
        guard !offsets.isEmpty else { return }
        do {
            try await cluster.retrying {
                try await ShareGroupAdmin(kafka).reset(id: id, to: offsets)
            }
        } catch {
            guard case KafkaClientError.refused(.nonEmptyGroup, _) = error else { throw error }
            try skipGroupWithMembers(id)
        }
    }

    /// Throws unless a topic gets another name, which is usual while the original is being consumed.
    private func skipGroupWithMembers(_ id: ByteSlice) throws {
        guard restorer.request.topic == nil || restorer.request.newName == nil else {
            return restorer.job.note("group \(id) has members, so it got no offsets")
        }
        throw BackupError(
            failure: "the offsets of group \(id) cannot be restored",
            cause: "the group has members",
            fix: "stop its consumers, and resume the restore with --skip-existing"
        )
    }
}
