internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations
internal import MartletStorage
internal import MartletStreams
internal import Synchronization

/// Restores one tenant's topics at their original offsets, with their groups' offsets.
///
/// No topic is opened to producers before the others have their records and offsets, or have failed.
struct TopicRestorer: Sendable {
    typealias Topic = BackupCatalog.Topic

    private final class Counter: Sendable {
        let count = Atomic(0)

        var value: Int { count.load(ordering: .relaxed) }
    }

    /// How often a topic is deleted, if a running producer creates it again before the restore does.
    private static let replacementAttemptsMax = 3

    let restorer: Restorer
    let tenant: BackupCatalog.Tenant

    /// The items that are deleted and created again.
    let replaced: Set<String>

    /// The partitions that are being filled, which share the memory for records in transit.
    private let activeFills = Counter()

    private var cluster: ClusterAccess { restorer.cluster }
    private var report: RestoreReport { restorer.report }

    /// Has the cluster check names, settings and placement; `default` stands in for a new tenant.
    func rejectedItems(of plan: RestorePlan, in image: MetadataImage) async throws -> Set<String> {
        let existing = image.tenancy[name: tenant.name]
        let owner = existing ?? image.tenancy.defaultTenant
        let quota = owner.quotas[.partitions]
        let used = image.partitionCount(of: owner)
        let accepted = try await cluster.withStreams(in: owner.id) { kafka in
            let keeper = PositionKeeper(restorer, tenant, in: image)
            let groups = keeper.contents(with: try await keeper.find(kafka))
            let conflicts = try await conflictsOfReplacedTopics(with: groups, kafka)
            return try await succeeding(tenant.topics) { original in
                var topic = original
                topic.settings = plan.checkableSettings(of: topic)
                let isReplaced = replaced.contains(tenant.item(topic))
                if isReplaced { try checkReplaceable(topic, conflicts, image) }
                // `QuotaHeadroom` will make room.
                let isOverQuota = quota.map { $0 < used + topic.partitions.count } ?? false
                try await validate(
                    topic,
                    underOtherName: existing == nil || isReplaced,
                    tolerating: isOverQuota ? .policyViolation : nil,
                    kafka
                )
            }
        }
        return Set(tenant.topics.map { tenant.item($0) }).subtracting(
            accepted.map { tenant.item($0) }
        )
    }

    func run() async throws {
        guard !tenant.topics.isEmpty else { return }
        guard !restorer.isDryRun else { return try await preview() }
        let image = try await cluster.metadata()
        let id = try image.tenant(for: tenant).id
        var filled: Set<String> = []
        var failure: (any Error)?
        do {
            filled = try await cluster.withStreams(in: id) { try await restore(image, $0) }
        } catch {
            failure = error
        }
        // A topic that was here before keeps its name, so that no producer starts it afresh.
        let new = tenant.topics.map(\.name).filter { image.topics[key: tenant.qualify($0)] == nil }
        let disposable = restorer.keepsPartial ? [] : Set(new).subtracting(filled)
        if !Task.isCancelled || restorer.job.isCancelled {
            await restorer.cleanUp("topics of tenant \(tenant.name)") {
                try await deleteUnfinished(among: disposable)
            }
        }
        if let failure { throw failure }
    }

    /// Reports what `run` would: a topic stays unfinished if a group's offsets in it are rejected.
    private func preview() async throws {
        var conflicts: [GroupConflict] = []
        let image = try await cluster.metadata()
        if let id = image.tenancy[name: tenant.name]?.id {
            conflicts = try await cluster.withStreams(in: id) { (kafka) -> [GroupConflict] in
                let keeper = PositionKeeper(restorer, tenant, in: image)
                let positions = try await keeper.find(kafka)
                try await keeper.save(positions)
                keeper.report(positions)
                return try await OffsetRestorer(restorer, tenant.topics)
                    .conflicts(of: keeper.contents(with: positions), kafka)
            }
        }
        for conflict in conflicts {
            try await report.attempt("group \(tenant.qualify(conflict.id.text))") {
                throw conflict.reason.error()
            }
        }
        let waiting = Set(conflicts.flatMap(\.topics))
        for item in tenant.topics.filter({ !waiting.contains($0.name) }).map({ tenant.item($0) }) {
            report.complete(item)
            if replaced.contains(item) { report.replace(item) }
        }
    }

    /// Returns the topics that have all their records, which no cleanup may delete.
    private func restore(
        _ image: MetadataImage,
        _ kafka: any KafkaCluster
    ) async throws -> Set<String> {
        let batch = TopicBatch(restorer: restorer, kafka: kafka)
        let keeper = PositionKeeper(restorer, tenant, in: image)
        let positions = try await keeper.find(kafka)
        try await keeper.save(positions)
        keeper.report(positions)
        let groups = keeper.contents(with: positions)
        let conflicts = try await conflictsOfReplacedTopics(with: groups, kafka)
        let created = try await create(in: image, conflicts, batch)
        let names = { (topics: [Topic]) in topics.map { tenant.qualify($0.name) } }
        try await restorer.mark(
            topics: names(created),
            InternalSetting.deletionPause,
            as: "restore"
        )
        let ends = try await fill(created, batch)
        let filled = created.filter { topic in
            topic.partitions.indices.allSatisfy {
                ends[MartletClientCore.TopicPartition(topic.name, Int32($0))] != nil
            }
        }
        try restorer.checkOwnership(in: await cluster.metadata())
        try await restorer.mark(
            topics: names(filled),
            InternalSetting.restoredBy,
            as: restorer.record.job
        )
        let waiting = try await OffsetRestorer(restorer, filled, ends: ends)
            .restore(groups, in: image.tenant(for: tenant).id)
        try await promote(filled.filter { !waiting.contains($0.name) }, batch)
        return Set(filled.map(\.name))
    }

    /// Returns the topics that now wait for their records.
    private func create(
        in image: MetadataImage,
        _ conflicts: [GroupConflict],
        _ batch: TopicBatch
    ) async throws -> [Topic] {
        let kafka = batch.kafka
        let new = tenant.topics.filter { !replaced.contains(tenant.item($0)) }
        let created = await batch.create(new.map { ($0, source(of: $0)) })
        return try await succeeding(tenant.topics) { topic in
            if replaced.contains(tenant.item(topic)) {
                try checkReplaceable(topic, conflicts, image)
                try await replace(topic, kafka)
            } else if !created.contains(topic.name) {
                try await createOrResume(topic, kafka)
            }
        }
    }

    /// Returns the end offsets of the partitions that have all their records.
    private func fill(
        _ topics: [Topic],
        _ batch: TopicBatch
    ) async throws -> [MartletClientCore.TopicPartition: Int64] {
        let image = try await cluster.metadata()
        let parts = topics.flatMap { topic in
            let source = source(of: topic, in: image)
            return topic.partitions.indices.map {
                TopicBatch.Part(topic: topic, index: $0, source: source)
            }
        }
        var ends = try await batch.fill(parts)
        let rest = parts.filter { ends[$0.id] == nil }
        let results = try await rest.concurrentMap(limit: restorer.reader.transfers) {
            part -> [Int64] in
            var end: [Int64] = []
            try await report.attempt("\(tenant.item(part.topic)), partition \(part.index)") {
                end = [try await cluster.retrying { try await fill(part, batch.kafka) }]
            }
            return end
        }
        for (part, end) in zip(rest, results) { ends[part.id] = end.first }
        return ends
    }

    private func promote(_ topics: [Topic], _ batch: TopicBatch) async throws {
        let promoted = await batch.promote(topics)
        for topic in topics where promoted.contains(topic.name) {
            report.complete(tenant.item(topic))
        }
        _ = try await succeeding(topics.filter { !promoted.contains($0.name) }) { topic in
            try await cluster.retrying {
                if topic.replicas == nil {
                    try await batch.kafka.settings.setTopic(
                        topic.name,
                        [(PlacementPolicy.replicasSetting, PlacementPolicy.automaticReplicas)]
                    )
                }
                try await batch.kafka.topics.promote(topic.name)
            }
            report.complete(tenant.item(topic))
        }
    }

    /// The topics for which `step` succeeds; the others are reported.
    private func succeeding(
        _ topics: [Topic],
        _ step: @escaping @Sendable (Topic) async throws -> Void
    ) async throws -> [Topic] {
        let results = try await topics.concurrentMap(limit: BackupLimits.parallelTransfers) {
            topic in
            try await report.attempt(tenant.item(topic)) { try await step(topic) }
        }
        return zip(topics, results).filter(\.1).map(\.0)
    }

    private func isUnfinished(_ topic: Topic, in image: MetadataImage) -> Bool {
        restorer.unfinishedSource(of: topic, in: image.topics[key: tenant.qualify(topic.name)])
            != nil
    }

    /// A topic that an earlier attempt has created keeps that attempt's `import.source`.
    private func source(of topic: Topic, in image: MetadataImage? = nil) -> String {
        restorer.unfinishedSource(of: topic, in: image?.topics[key: tenant.qualify(topic.name)])
            ?? restorer.source(of: topic, isReplacement: replaced.contains(tenant.item(topic)))
    }

    private func deleteUnfinished(among disposable: Set<String>) async throws {
        let image = try await cluster.metadata()
        for topic in tenant.topics where isUnfinished(topic, in: image) {
            if !disposable.contains(topic.name) {
                restorer.job.note(
                    "\(tenant.item(topic)) is incomplete until the restore is resumed"
                )
                continue
            }
            let current = try await cluster.metadata()
            guard isUnfinished(topic, in: current) else { continue }
            try await delete(topic, in: current)
            restorer.job.note("the unfinished \(tenant.item(topic)) was deleted")
        }
    }

    /// Deletes the topic that `image` has, unless another restore has finished it by then.
    private func delete(_ topic: Topic, in image: MetadataImage) async throws {
        try restorer.checkOwnership(in: image)
        guard let found = image.topics[key: tenant.qualify(topic.name)] else { return }
        let client = cluster.client(in: try image.tenant(for: tenant).id)
        let source = found.settings.filter { $0.name == PartitionImporter.sourceSetting }
        let target = MetadataCondition.topic(found.name, found.id, having: source)
        try await client.perform(
            restorer.fence(DeleteTopic(ByteSlice(topic.name)), of: target, in: image)
        )
    }

    private func conflictsOfReplacedTopics(
        with groups: BackupCatalog.Tenant,
        _ kafka: any KafkaCluster
    ) async throws -> [GroupConflict] {
        let topics = tenant.topics.filter { replaced.contains(tenant.item($0)) }
        return try await OffsetRestorer(restorer, topics).conflicts(of: groups, kafka)
    }

    private func checkReplaceable(
        _ topic: Topic,
        _ conflicts: [GroupConflict],
        _ image: MetadataImage
    ) throws(CLIError) {
        let failure = "it was left as it is"
        if let conflict = conflicts.first(where: { $0.topics.contains(topic.name) }) {
            throw conflict.reason.error(failure: "\(failure) because of group \(conflict.id)")
        }
        let source = image.topics[key: tenant.qualify(topic.name)]?.setting(
            PartitionImporter.sourceSetting
        )
        guard let source, !source.isEmpty, !source.hasPrefix("backup:") else { return }
        throw CLIError(
            failure: failure,
            cause: "it is a mirror's target",
            fix: "promote or delete it"
        )
    }

    /// The preflight has verified the records; the settings are checked again, now with the cluster's.
    private func replace(_ topic: Topic, _ kafka: any KafkaCluster) async throws {
        try await validate(topic, underOtherName: true, kafka)
        report.replace(tenant.item(topic))
        // A cancellation between the two steps would leave the name to the next producer.
        try await Runtime.task {
            for _ in 0..<Self.replacementAttemptsMax {
                try await cluster.retrying {
                    try await delete(topic, in: cluster.metadata())
                }
                if try await create(topic, kafka) { return }
            }
            try await createOrResume(topic, kafka)
        }.value
    }

    private func createOrResume(_ topic: Topic, _ kafka: any KafkaCluster) async throws {
        if try await create(topic, kafka) { return }
        guard isUnfinished(topic, in: try await cluster.metadata()) else {
            throw CLIError(
                failure: "its name is taken",
                cause: "a client created the topic during the restore",
                fix: "stop its producers, and use --replace"
            )
        }
        // The earlier attempt may have had other overrides.
        guard let overrides = restorer.request.topicSettings, !overrides.isEmpty else { return }
        try await cluster.retrying {
            try await kafka.settings.setTopic(
                topic.name,
                overrides.keys.sorted().map { ($0, topic.settings[$0]) }
            )
        }
    }

    private func validate(
        _ original: Topic,
        underOtherName: Bool,
        tolerating tolerated: KafkaErrorCode? = nil,
        _ kafka: any KafkaCluster
    ) async throws {
        var topic = original
        if underOtherName { topic.name = "dry-run-\(Runtime.random(in: 0...UInt64.max))" }
        _ = try await create(topic, kafka, isDryRun: true, tolerating: tolerated)
    }

    /// Returns false if the topic exists, or is rejected with the tolerated error.
    private func create(
        _ topic: Topic,
        _ kafka: any KafkaCluster,
        isDryRun: Bool = false,
        tolerating tolerated: KafkaErrorCode? = nil
    ) async throws -> Bool {
        var settings = topic.settings
        settings[PartitionImporter.sourceSetting] = source(of: topic)
        do {
            _ = try await cluster.retrying {
                try await kafka.topics.create(
                    topic.name,
                    partitions: Int32(clamping: topic.partitions.count),
                    replicas: Int16(clamping: topic.replicas ?? -1),
                    settings: settings.sortedByName,
                    isDryRun: isDryRun
                )
            }
            return true
        } catch KafkaClientError.refused(let code, let message) where !code.isRetriable {
            guard code != .topicAlreadyExists, code != tolerated else { return false }
            throw CLIError(
                failure: "it cannot be created",
                cause: message,
                fix: "change a setting with --set, or drop regions and replica counts with "
                    + "--ignore-placement"
            )
        }
    }

    /// Continues at the partition's end, and returns the offset of its next record.
    private func fill(_ part: TopicBatch.Part, _ kafka: any KafkaCluster) async throws -> Int64 {
        let (topic, partition, source) = (part.topic, part.stored, part.source)
        let importer: PartitionImporter
        do throws(KafkaClientError) {
            importer = try await PartitionImporter(
                kafka,
                part.id,
                source: source,
                logStart: partition.start,
                codecs: GatedCodecs()
            )
        } catch {
            // An earlier restore may have been interrupted while it promoted the topic.
            guard case .refused(.producerFenced, _) = error,
                try await kafka.settings.ofTopic(topic.name).contains(where: {
                    $0.name == PartitionImporter.sourceSetting
                        && $0.value == source
                }),
                let end = try await kafka.partitions.offsets(of: .end, in: topic.name)[
                    part.id.index
                ],
                end >= partition.end
            else { throw error }
            return end
        }
        let resumed = await importer.endOffset
        activeFills.count.add(1, ordering: .relaxed)
        defer { activeFills.count.subtract(1, ordering: .relaxed) }
        let chunks = partition.chunks.filter { $0.end > resumed }
        restorer.job.add(bytes: restorer.reader.size(of: partition.chunks.dropLast(chunks.count)))
        try await restorer.reader.forEach(
            chunks,
            sharesCluster: { activeFills.value == restorer.reader.transfers }
        ) { chunk, bytes in
            // A node with fewer transfers also has a smaller window.
            let divisor = BackupLimits.parallelTransfers / restorer.reader.transfers
            await importer.shareWindow(among: activeFills.value * divisor)
            let batches = try partition.restoredBatches(in: bytes)
            try await importer.write(batches, upTo: chunk.end)
            restorer.job.add(bytes: bytes.count)
        }
        try await importer.write([], upTo: partition.end)
        try await importer.flush()
        try await importer.skipLostOffsets(at: Runtime.wallMilliseconds)
        return await importer.endOffset
    }
}
