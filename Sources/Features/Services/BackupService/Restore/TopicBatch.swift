internal import MartletBackup
internal import MartletClientCore
internal import MartletCompression
internal import MartletController
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Takes a step of a restore for many topics in one request, so that they share the journal's syncs.
///
/// Each step returns the items that it has certainly finished. The steps are idempotent, so the caller
/// repeats them for each of the others, which also retries them and reports their errors.
struct TopicBatch: Sendable {
    struct Part: Sendable {
        let topic: BackupCatalog.Topic
        let index: Int

        /// The topic's `import.source`.
        let source: String

        var id: MartletClientCore.TopicPartition {
            MartletClientCore.TopicPartition(topic.name, Int32(index))
        }
        var stored: BackupCatalog.Partition { topic.partitions[index] }
    }

    /// A command, and the partition's end offset after it.
    private typealias Step = (command: ImportCommand, end: Offset)

    /// Kafka's resource type of a topic's settings, and the operations on one of them.
    private static let topicResource: Int8 = 2
    private static let (set, delete): (Int8, Int8) = (0, 1)

    let restorer: Restorer
    let kafka: any KafkaCluster

    /// Returns the names of the topics that it has created.
    func create(_ topics: [(topic: BackupCatalog.Topic, source: String)]) async -> Set<String> {
        var created: Set<String> = []
        for batch in topics.batches(weighing: \.topic.partitions.count) {
            let wanted = batch.map { topic, source in
                var settings = topic.settings
                settings[PartitionImporter.sourceSetting] = source
                return CreateTopicsRequest.Topic(
                    name: ByteSlice(topic.name),
                    numPartitions: Int32(clamping: topic.partitions.count),
                    replicationFactor: Int16(clamping: topic.replicas ?? -1),
                    configs: settings.sortedByName.map { .init(name: $0.name, value: $0.value) }
                )
            }
            let response: CreateTopicsResponse? = try? await kafka.call(
                CreateTopicsRequest(topics: wanted, timeoutMs: kafka.timeoutMilliseconds)
            )
            guard let response else { break }
            for topic in response.topics where topic.errorCode == .none || topic.isElecting {
                created.insert(topic.name.text)
            }
        }
        return created
    }

    /// Fills the partitions that are small and still empty, and returns their end offsets.
    func fill(_ parts: [Part]) async throws -> [MartletClientCore.TopicPartition: Int64] {
        var ends: [MartletClientCore.TopicPartition: Int64] = [:]
        let small = parts.filter { restorer.reader.isSmall($0.stored.chunks) }
        for batch in small.batches() {
            let plans = try await batch.concurrentMap(limit: BackupLimits.parallelSmallItems) {
                (try? await steps(of: $0)) ?? []
            }
            var pending = Dictionary(zip(batch.map(\.id), plans.map { $0[...] })) { $1 }
            while case let live = batch.filter({ pending[$0.id]?.isEmpty == false }), !live.isEmpty
            {
                let found = await perform(live) { pending[$0.id]?.first?.command }
                for part in live {
                    let end = pending[part.id]?.removeFirst().end.number
                    if found[part.id] != end { pending[part.id] = nil }
                    guard pending[part.id]?.isEmpty == true else { continue }
                    ends[part.id] = end
                    restorer.job.add(bytes: restorer.reader.size(of: part.stored.chunks))
                }
            }
        }
        return ends
    }

    /// Opens topics to producers, and returns their names.
    func promote(_ topics: [BackupCatalog.Topic]) async -> Set<String> {
        var promoted: Set<String> = []
        for batch in topics.batches(weighing: \.partitions.count) {
            let parts = batch.flatMap { topic in
                topic.partitions.indices.map { Part(topic: topic, index: $0, source: "") }
            }
            let ends = await perform(parts) { _ in .finish }
            let unfinished = Set(parts.filter { ends[$0.id] == nil }.map(\.topic.name))
            let resources = batch.filter { !unfinished.contains($0.name) }.map(Self.opening)
            guard !resources.isEmpty,
                let response: IncrementalAlterConfigsResponse = try? await kafka.call(
                    IncrementalAlterConfigsRequest(resources: resources)
                )
            else { break }
            promoted.formUnion(
                response.resources.filter { $0.errorCode == .none }.map(\.resourceName)
            )
        }
        return promoted
    }

    private static func opening(
        _ topic: BackupCatalog.Topic
    ) -> IncrementalAlterConfigsRequest.Resource {
        var resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: topicResource,
            resourceName: topic.name,
            configs: [
                .init(name: PartitionImporter.sourceSetting, configOperation: delete, value: nil)
            ]
        )
        guard topic.replicas == nil else { return resource }
        resource.configs.append(
            .init(
                name: PlacementPolicy.replicasSetting,
                configOperation: set,
                value: PlacementPolicy.automaticReplicas
            )
        )
        return resource
    }

    /// The commands that fill a partition; none if it needs a `PartitionImporter` to trim its first batch.
    private func steps(of part: Part) async throws -> [Step] {
        let stored = part.stored
        var batches: [RecordBatch] = []
        try await restorer.reader.forEach(stored.chunks) { _, bytes in
            batches += try stored.restoredBatches(in: bytes)
        }
        var end = Offset(stored.start)
        var steps: [Step] = [(.begin(logStart: end), end)]
        var run: [RecordBatch] = []
        func write(upTo next: Offset) {
            if next > end { steps.append((.write(offsets: end..<next, batches: run), next)) }
            (end, run) = (next, [])
        }
        for batch in batches {
            let (base, previous) = (batch.header.baseOffset, run.last?.endOffset ?? end)
            guard base >= previous else { return [] }
            // Only a write without batches may span an earlier restore's jump.
            if base - previous > Int32.max { for next in [previous, base] { write(upTo: next) } }
            run.append(batch)
        }
        write(upTo: run.last?.endOffset ?? end)
        write(upTo: Offset(stored.end).resumed(at: Runtime.wallMilliseconds))
        return steps
    }

    /// Sends each leader one request, and returns the end offsets of the partitions that succeeded.
    private func perform(
        _ parts: [Part],
        _ command: (Part) -> ImportCommand?
    ) async -> [MartletClientCore.TopicPartition: Int64] {
        let leaders = await leaders(of: parts)
        var requests: [Int32: [ProduceRequest.Topic]] = [:]
        for part in parts {
            guard let leader = leaders[part.id], let command = command(part) else { continue }
            let name = ByteSlice(part.topic.name)
            let batch = ImportEnvelope.batch(command, source: ByteSlice(part.source))
            var topics = requests.removeValue(forKey: leader) ?? []
            if topics.last?.name != name { topics.append(.init(name: name, partitions: [])) }
            topics[topics.count - 1].partitions.append(
                .init(index: part.id.index, records: RecordsPayload(batch))
            )
            requests[leader] = topics
        }
        let sorted = requests.sorted { $0.key < $1.key }
        let responses = try? await sorted.concurrentMap(limit: max(1, sorted.count)) {
            (leader, topics) -> [ProduceResponse.Topic] in
            let request = ProduceRequest(
                acks: -1,
                timeoutMs: kafka.timeoutMilliseconds,
                topics: topics
            )
            let response: ProduceResponse? = try? await kafka.call(request, at: leader)
            return response?.topics ?? []
        }
        var ends: [MartletClientCore.TopicPartition: Int64] = [:]
        for topic in (responses ?? []).joined() {
            for answer in topic.partitions where answer.errorCode == .none {
                ends[MartletClientCore.TopicPartition(topic.name.text, answer.index)] =
                    answer.baseOffset
            }
        }
        return ends
    }

    private func leaders(of parts: [Part]) async -> [MartletClientCore.TopicPartition: Int32] {
        let names = Set(parts.map(\.topic.name)).sorted()
        var leaders: [MartletClientCore.TopicPartition: Int32] = [:]
        for topic in (try? await kafka.metadata(of: names))?.topics ?? [] {
            for partition in topic.partitions where partition.leaderID >= 0 {
                leaders[MartletClientCore.TopicPartition(topic.name?.text ?? "", partition.index)] =
                    partition.leaderID
            }
        }
        return leaders
    }
}

extension BackupReader {
    /// Whether an item is restored together with many others.
    func isSmall(_ chunks: [BackupCatalog.Chunk]) -> Bool {
        size(of: chunks) <= BackupLimits.smallItemBytes
    }
}

extension Array {
    /// Runs of elements that end once their weights reach `BackupLimits.batchItems`.
    func batches(weighing weight: (Element) -> Int = { _ in 1 }) -> [[Element]] {
        var (batches, room) = ([[Element]](), 0)
        for element in self {
            if room <= 0 {
                batches.append([])
                room = BackupLimits.batchItems
            }
            batches[batches.count - 1].append(element)
            room -= weight(element)
        }
        return batches
    }
}

extension BackupLimits {
    /// The stored size up to which a partition or a keyspace is small.
    fileprivate static let smallItemBytes = 32 << 10

    /// The partitions in one request.
    fileprivate static let batchItems = 256

    /// Small downloads, keyspaces or groups that are in progress at once.
    static let parallelSmallItems = 32
}
