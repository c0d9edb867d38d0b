internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience
internal import MartletStorage
internal import MartletStreams

/// Copies one tenant's topics: the bulk before a cut, and then the records up to the cut.
///
/// If a cut is spoiled, the bulk is kept for the next one.
struct TopicsCopier: Sendable {
    /// A partition's group ID is never reused, unlike its topic's name.
    private struct Copy: Sendable {
        let group: GroupID
        let source: Source
        var copier: PartitionCopier
    }

    private struct Source: PartitionSource {
        let kafka: any KafkaCluster
        let partition: MartletClientCore.TopicPartition
        let topic: GroupID
        let isTiered: Bool
        let omissions: Omissions

        var codecs: any BatchCodecs { GatedCodecs() }

        func fetch(
            from position: Int64,
            committedOnly: Bool
        ) async throws -> FetchResponse.Partition? {
            try await omissions.read(topic, isTiered: isTiered) {
                try await KafkaRetries.$areLeftToCaller.withValue(true) {
                    try await kafka.partitions.fetchBatches(
                        of: partition,
                        from: position,
                        committedOnly: committedOnly,
                        bytesMax: BackupLimits.fetchBytes
                    )
                }
            }
        }
    }

    private let cluster: ClusterAccess
    private let writer: BackupWriter
    private let job: JobProgress
    private let omissions: Omissions
    private let tenant: TenantRecord

    /// By topic ID.
    private let parent: [String: [BackupCatalog.Partition]]
    private var copiers: [GroupID: PartitionCopier] = [:]

    init(
        _ cluster: ClusterAccess,
        _ writer: BackupWriter,
        _ job: JobProgress,
        _ omissions: Omissions,
        of tenant: TenantRecord,
        parent: [BackupCatalog.Topic]
    ) {
        self.cluster = cluster
        self.writer = writer
        self.job = job
        self.omissions = omissions
        self.tenant = tenant
        self.parent = Dictionary(parent.map { ($0.id, $0.partitions) }) { first, _ in first }
    }

    /// Copies the records whose transactions are decided by now; what fails is left to `finish`.
    mutating func catchUp() async throws {
        let (cluster, tenant) = (self.cluster, self.tenant)
        do {
            try await cluster.withStreams(in: tenant.id) { try await self.catchUp($0) }
        } catch is KafkaClientError {
            try Task.checkCancellation()
        }
    }

    /// Copies the rest, and enters the topics in `contents`.
    ///
    /// - Throws: `Interference` if records are gone, so that another cut is needed.
    func finish(at cut: ClusterCut, into contents: inout BackupCatalog.Tenant) async throws {
        let commitTimes = cut.decisions.mapValues(\.time)
        let results = try await cluster.withStreams(in: tenant.id) { kafka in
            try await copies(in: cut.image, kafka)
                .concurrentMap(limit: writer.transfers) {
                    (item: Copy) -> (GroupID, BackupCatalog.Partition?) in
                    let partition = try await finish(item, at: cut, committing: commitTimes)
                    return (item.group, partition)
                }
        }
        let partitions = Dictionary(results) { $1 }
        // Topics are fetched by name, so a recreated one could have served the records of its predecessor.
        let latest = try await cluster.metadata()
        for topic in omissions.remainingTopics(of: tenant, in: cut.image)
        where latest.topics[key: topic.name]?.id != topic.id {
            try omissions.spoil(cut, by: topic.firstGroup, "it was deleted during the copy")
        }
        contents.topics = omissions.remainingTopics(of: tenant, in: cut.image).map { record in
            var topic = describe(record)
            topic.partitions = record.partitions.compactMap { partitions[$0.group] ?? nil }
            return topic
        }
    }

    /// Nil if the partition's topic is given up.
    private func finish(
        _ item: Copy,
        at cut: ClusterCut,
        committing times: [ProducerID: Int64]
    ) async throws -> BackupCatalog.Partition? {
        defer { job.finishPart(item.group) }
        guard let state = cut.partitions[item.group] else {
            preconditionFailure("a topic with a missing partition is omitted")
        }
        var cause = "it lost records during the copy"
        do {
            var partition = try await item.copier.finish(
                from: item.source,
                end: state.end,
                committing: times
            )
            partition?.date(by: state.timeline, compactedEnd: state.compactedEnd)
            if let partition { return partition }
        } catch is Omissions.Omitted {
            return nil
        } catch let interference as Interference {
            cause = interference.cause
        } catch let error as KafkaClientError {
            try Task.checkCancellation()
            cause = CLIError(ofJob: error).cause
        }
        try omissions.spoil(cut, by: item.source.topic, cause)
        return nil
    }

    /// Reads the offsets between which to copy, and gives up on the topics that stay offline.
    private func bounds(
        _ kafka: any KafkaCluster
    ) async throws -> (
        MetadataImage, starts: [MartletClientCore.TopicPartition: Int64],
        ends: [MartletClientCore.TopicPartition: Int64]
    ) {
        var firstFailures: [GroupID: Runtime.Instant] = [:]
        return try await Retry.run(
            backoff: ClusterAccess.backoff,
            while: { (error: any Error) in error is Interference }
        ) {
            let image = try await cluster.metadata()
            let topics = omissions.remainingTopics(of: tenant, in: image)
            let starts = try await kafka.partitions.offsets(of: .start, in: topics)
            let ends = try await kafka.partitions.offsets(of: .committedEnd, in: topics)
            let offline = starts.offline.merging(ends.offline) { $1 }
            guard let cause = offline.values.min() else { return (image, starts.found, ends.found) }
            for (group, reason) in offline.sorted(by: { $0.key < $1.key }) {
                let since = firstFailures[group] ?? .now
                firstFailures[group] = since
                if since.duration(to: .now) > omissions.timeout { omissions.add(group, reason) }
            }
            throw Interference(cause)
        }
    }

    /// Every partition keeps its progress, even if another one fails.
    private mutating func catchUp(_ kafka: any KafkaCluster) async throws {
        let (image, starts, ends) = try await bounds(kafka)
        let results = try await copies(in: image, kafka)
            .concurrentMap(limit: writer.transfers) {
                [job, omissions] (item) -> Copy in
                defer { job.finishPart(item.group) }
                var updated = item
                let partition = item.source.partition
                do {
                    _ = try await updated.copier.catchUp(
                        from: item.source,
                        logStart: starts[partition] ?? 0,
                        stableEnd: ends[partition] ?? 0
                    )
                    return updated
                } catch  where error is Interference || error is Omissions.Omitted {
                    return item
                } catch let error as KafkaClientError {
                    try Task.checkCancellation()
                    // The fetch succeeded, so the records are damaged.
                    omissions.add(item.source.topic, CLIError(ofJob: error).cause)
                    return item
                }
            }
        // A topic that has lost its name may have been fetched from its successor.
        let latest = try await cluster.metadata()
        for item in results {
            let name = tenant.qualify(item.source.partition.topic)
            if latest.topics[key: name]?.firstGroup == item.source.topic {
                copiers[item.group] = item.copier
            }
        }
    }

    /// In the order of the topics and their partitions.
    private func copies(in image: MetadataImage, _ kafka: any KafkaCluster) -> [Copy] {
        omissions.remainingTopics(of: tenant, in: image).flatMap { topic in
            let previous = parent[topic.id.text] ?? []
            let mutability = PartitionCopier.Mutability(of: topic, in: image)
            return topic.partitions.enumerated().map { index, partition in
                let name = MartletClientCore.TopicPartition(
                    TenantName.localName(of: topic.name),
                    Int32(index)
                )
                let known = copiers[partition.group].flatMap {
                    $0.mutability == mutability ? $0 : nil
                }
                let copier =
                    known
                    ?? PartitionCopier(
                        writer,
                        previous: index < previous.count ? previous[index] : nil,
                        mutability: mutability
                    )
                return Copy(
                    group: partition.group,
                    source: Source(
                        kafka: kafka,
                        partition: name,
                        topic: topic.firstGroup,
                        isTiered: topic.setting("remote.storage.enable") == "true",
                        omissions: omissions
                    ),
                    copier: copier
                )
            }
        }
    }

    /// Everything but the partitions.
    private func describe(_ record: TopicRecord) -> BackupCatalog.Topic {
        var topic = BackupCatalog.Topic(
            name: TenantName.localName(of: record.name),
            id: record.id.text
        )
        topic.replicas = record.replicationFactor
        topic.settings = record.settings.portable
        if topic.settings.removeValue(forKey: PartitionImporter.sourceSetting) != nil {
            job.note("topic \(record.name) is a mirror's copy, and may lack records of its source")
        }
        return topic
    }
}

extension KafkaPartitions {
    /// The offsets in these topics, and what is wrong with each that lacks one, by its first group.
    fileprivate func offsets(
        of query: MartletClientCore.OffsetQuery,
        in topics: [TopicRecord]
    ) async throws -> (found: [MartletClientCore.TopicPartition: Int64], offline: [GroupID: String])
    {
        let names = Set(topics.map { TenantName.localName(of: $0.name) })
        let described = try await cluster.metadata(of: nil).topics.filter {
            names.contains($0.name?.text ?? "")
        }
        let found = await availableOffsets(of: query, in: described)
        var offline: [GroupID: String] = [:]
        for topic in topics {
            let name = TenantName.localName(of: topic.name)
            let indexes = 0..<Int32(topic.partitions.count)
            if let index = indexes.first(where: {
                found[MartletClientCore.TopicPartition(name, $0)] == nil
            }) {
                offline[topic.firstGroup] =
                    "partition \(index) of topic \(topic.name) has no leader"
            }
        }
        return (found, offline)
    }
}

extension TopicRecord {
    /// The ID of the backup from which this topic is being restored; nil once it is complete.
    var restoringBackup: String? {
        let parts = setting(PartitionImporter.sourceSetting)?.split(separator: ":") ?? []
        guard parts.first == "backup" else { return nil }
        return parts.dropFirst().first { $0 != "replace" }.map(String.init)
    }

    /// Whether it is still being filled from a backup, or by `object-store recover`.
    var isUnfinished: Bool {
        restoringBackup != nil
            || setting(PartitionImporter.sourceSetting)?.hasPrefix("tiered:") == true
    }
}

extension TopicID {
    var text: String { "\(String(high, radix: 16))-\(String(low, radix: 16))" }
}

extension PartitionCopier.Mutability {
    fileprivate init(of topic: TopicRecord, in image: MetadataImage) {
        // A cluster setting has the topic setting's name, with or without `log.` before it.
        func value(_ name: String) -> String {
            topic.setting(name) ?? image.clusterSettings.first { $0.name.hasSuffix(name) }?.value
                ?? ""
        }
        self =
            value("cleanup.policy").lowercased().contains("compact")
            ? .compacted : value("durability") == "replicated" ? .unsynced : .appendOnly
    }
}
