internal import FoundationEssentials
internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience
internal import MartletUserInput

/// Copies one tenant's topics and group offsets: the bulk, then a cut, then the records up to the cut.
///
/// If an attempt is spoiled, the next one keeps the bulk and takes another cut. If none succeeds, the
/// topics are still copied, without the coordinators' help.
struct TopicsCopier {
    typealias Contents = (
        topics: [BackupCatalog.Topic], groups: [BackupCatalog.Group],
        shareGroups: [BackupCatalog.Group]?, omitted: [TopicRecord]
    )

    /// The bulk is brought up to date until a round is this short, so that little is left after the cut.
    private static let shortRound = Duration.seconds(5)
    private static let roundsMax = 3
    private static let backoff = Backoff.exponential(
        initial: .milliseconds(100),
        maximum: .seconds(2),
        multiplier: 1.25,
        jitter: 0
    )

    /// Thrown when `CutAttempts` allows no more.
    private struct Exhausted: Error {
        let error: CLIError

        var reason: String { "\(error); \(error.fix)" }
    }

    /// How far the current attempt has come; the instants are the start of its cut.
    private enum Stage {
        case bulk
        case cut(Runtime.Instant)
        case rest(Runtime.Instant)
    }

    /// A partition's group ID is never reused, unlike its topic's name.
    private struct Copy: Sendable {
        let group: GroupID
        let source: Source
        var copier: PartitionCopier
    }

    private struct Source: PartitionSource {
        let kafka: any KafkaCluster
        let partition: TopicPartition
        let topic: GroupID
        let omissions: Omissions

        func fetch(
            from position: Int64,
            committedOnly: Bool
        ) async throws -> FetchResponse.Partition? {
            try await omissions.read(topic) {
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
    private var stage = Stage.bulk

    /// Why no consistent cut could be taken; nil if one was.
    private(set) var inconsistency: String?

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

    mutating func run() async throws -> Contents {
        do {
            return try await repeatAttempts()
        } catch let failure as Exhausted {
            inconsistency = failure.reason
            omissions.add(.control, failure.error.cause)
        }
        do {
            return try await repeatAttempts()
        } catch let failure as Exhausted {
            let topics = try await cluster.metadata().topics(of: tenant)
            for topic in topics { omissions.add(topic.firstGroup, failure.reason) }
            return ([], [], nil, topics)
        }
    }

    private mutating func repeatAttempts() async throws -> Contents {
        let (cluster, tenant) = (self.cluster, self.tenant)
        var attempts = CutAttempts(tenant: tenant.name)
        return try await Retry.run(
            backoff: Self.backoff,
            while: { (error: any Error) in error is Interference || error is Omissions.Omitted }
        ) {
            let (began, bytes) = (Runtime.now, job.job.bytes)
            let cause: String
            stage = .bulk
            do {
                return try await cluster.withStreams(in: tenant.id) { kafka in
                    try await self.attempt(kafka, pauseSeconds: attempts.pauseSeconds)
                }
            } catch let interference as Interference {
                cause = interference.cause
            } catch let error as KafkaClientError {
                cause = CLIError(ofJob: error).cause
            }
            try Task.checkCancellation()
            let (wasted, cut): (Duration, Duration?) =
                switch stage {
                case .bulk: (job.job.bytes > bytes ? .zero : began.duration(to: .now), nil)
                case .cut(let start): (start.duration(to: .now), start.duration(to: .now))
                case .rest(let start): (start.duration(to: .now), nil)
                }
            do throws(CLIError) {
                try attempts.fail(cause, wasted: wasted, cut: cut, isInOutage: !omissions.isEmpty)
            } catch {
                throw Exhausted(error: error)
            }
            throw Interference(cause)
        }
    }

    private mutating func attempt(
        _ kafka: any KafkaCluster,
        pauseSeconds: UInt8
    ) async throws -> Contents {
        var image = try await cluster.metadata()
        for _ in 0..<Self.roundsMax {
            let began = Runtime.now
            try await catchUp(kafka)
            image = try await cluster.metadata()
            if began.duration(to: .now) < Self.shortRound { break }
        }
        let coordinators = image.coordinators.map(\.group)
        let cutStart = Runtime.now
        stage = .cut(cutStart)
        let reader = TenantCut.Reader(
            cluster,
            kafka,
            of: tenant,
            coordinators: coordinators,
            pauseSeconds: pauseSeconds,
            omissions: omissions
        )
        let cut = try await inconsistency == nil ? reader.read() : reader.readWithoutHold()
        stage = .rest(cutStart)
        let topics = omissions.remainingTopics(of: tenant, in: cut.image)
        let partitions = try await copies(in: cut.image, kafka)
            .concurrentMap(limit: BackupLimits.parallelTransfers) { [cluster] item in
                let end = cut.ends[item.source.partition] ?? 0
                do {
                    if let partition = try await item.copier.finish(from: item.source, end: end) {
                        return partition
                    }
                } catch let error as CLIError {
                    try await Self.checkUnchanged(topics, cluster)
                    throw error
                }
                throw Interference(
                    "topic \(item.source.partition.topic) lost records during the copy"
                )
            }
        let latest = try await Self.checkUnchanged(topics, cluster)
        guard latest.coordinators.map(\.group) == coordinators else {
            throw Interference("the coordinators were created during the copy")
        }
        return contents(of: cut, partitions[...])
    }

    /// Topics are fetched by name, so a recreated one could have served the records of its predecessor.
    @discardableResult
    private static func checkUnchanged(
        _ topics: [TopicRecord],
        _ cluster: ClusterAccess
    ) async throws -> MetadataImage {
        let image = try await cluster.metadata()
        if let topic = topics.first(where: { image.topics[key: $0.name]?.id != $0.id }) {
            throw Interference("topic \(topic.name) was deleted during the copy")
        }
        return image
    }

    /// Reads the offsets between which to copy, and gives up on the topics that stay offline.
    private func bounds(
        _ kafka: any KafkaCluster
    ) async throws -> (
        MetadataImage, starts: [TopicPartition: Int64], ends: [TopicPartition: Int64]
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
            .concurrentMap(limit: BackupLimits.parallelTransfers) {
                [job, omissions] (item) -> (Copy, String?) in
                defer { job.finishPart(item.group) }
                var updated = item
                let partition = item.source.partition
                do {
                    let isComplete = try await updated.copier.catchUp(
                        from: item.source,
                        logStart: starts[partition] ?? 0,
                        stableEnd: ends[partition] ?? 0
                    )
                    return (
                        updated,
                        isComplete ? nil : "retention overtook the copy of \(partition.topic)"
                    )
                } catch let interference as Interference {
                    return (item, interference.cause)
                } catch is Omissions.Omitted {
                    return (item, nil)
                } catch let error as KafkaClientError {
                    try Task.checkCancellation()
                    // The fetch succeeded, so the records are damaged.
                    omissions.add(item.source.topic, CLIError(ofJob: error).cause)
                    return (item, nil)
                }
            }
        for (item, _) in results { copiers[item.group] = item.copier }
        if let cause = results.compactMap(\.1).first { throw Interference(cause) }
    }

    /// In the order of the topics and their partitions.
    private func copies(in image: MetadataImage, _ kafka: any KafkaCluster) -> [Copy] {
        omissions.remainingTopics(of: tenant, in: image).flatMap { topic in
            let previous = parent[topic.id.text] ?? []
            let mutability = PartitionCopier.Mutability(of: topic, in: image)
            return topic.partitions.enumerated().map { index, partition in
                let name = TopicPartition(TenantName.localName(of: topic.name), Int32(index))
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
                        omissions: omissions
                    ),
                    copier: copier
                )
            }
        }
    }

    private func contents(of cut: TenantCut, _ all: ArraySlice<BackupCatalog.Partition>) -> Contents
    {
        var rest = all
        let topics = omissions.remainingTopics(of: tenant, in: cut.image).map { record in
            var topic = BackupCatalog.Topic(
                name: TenantName.localName(of: record.name),
                id: record.id.text
            )
            topic.replicas = record.replicationFactor
            topic.settings = record.settings.portable
            if topic.settings.removeValue(forKey: PartitionImporter.sourceSetting) != nil {
                job.note(
                    "topic \(record.name) is a mirror's copy, and may lack records of its source"
                )
            }
            topic.partitions = Array(rest.prefix(record.partitions.count))
            rest = rest.dropFirst(record.partitions.count)
            return topic
        }
        let names = Set(topics.map(\.name))
        let withinCut = { (group: BackupCatalog.Group) -> BackupCatalog.Group? in
            let offsets = group.offsets.compactMap { (committed) -> BackupCatalog.GroupOffset? in
                guard names.contains(committed.topic),
                    let end = cut.ends[TopicPartition(committed.topic, committed.partition)]
                else { return nil }
                // A client can commit any number.
                var offset = committed
                offset.offset = min(offset.offset, end)
                return offset
            }
            return offsets.isEmpty ? nil : BackupCatalog.Group(id: group.id, offsets: offsets)
        }
        let shareGroups = cut.shareGroups.compactMap(withinCut)
        let omitted = cut.image.topics(of: tenant).filter {
            !names.contains(TenantName.localName(of: $0.name))
        }
        return (
            topics, cut.groups.compactMap(withinCut), shareGroups.isEmpty ? nil : shareGroups,
            omitted
        )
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
