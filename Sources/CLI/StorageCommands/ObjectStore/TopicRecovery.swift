import MartletCLISupport
import MartletClientCore
import MartletCompression
import MartletController
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletRemote
import MartletStreams

/// Copies a tiered topic's committed records from its objects into a new topic, at their offsets.
///
/// It only reads the store, holds one block at a time, and resumes where an earlier run stopped.
struct TopicRecovery {
    let store: any ObjectStore
    let topic: TieredCatalog.Topic
    let client: KafkaClient
    let name: String

    /// Whether unreadable records become gaps, instead of ending their partition's copy.
    let skipsDamage: Bool
    var recovered: [(partition: Int, start: Int64, end: Int64)] = []
    var problems: [String] = []

    private var source: String { "tiered:\(topic.source)" }

    /// The topic is opened to producers unless there are problems that were not to be skipped.
    mutating func run(overriding overrides: [SettingAssignment]) async throws {
        try await create(overriding: overrides)
        for index in 0..<topic.partitionCount {
            guard let (group, manifest) = topic.partitions[index] else {
                problems.append("partition \(index) has no readable manifest")
                continue
            }
            try await fill(from: manifest, in: group)
        }
        guard problems.isEmpty || skipsDamage else { return }
        for index in 0..<topic.partitionCount {
            try await importer(of: index, logStart: 0).skipLostOffsets(at: UTCTime.now)
        }
        try await client.topics.promote(name)
    }

    private func create(overriding overrides: [SettingAssignment]) async throws {
        // Neither the old limits nor this cluster's defaults may delete what is being recovered.
        var settings = ["cleanup.policy": "delete"]
        for setting in topic.partitions.min(by: { $0.key < $1.key })?.value.manifest.settings ?? []
        {
            settings[setting.name] = setting.value
        }
        for limit in ["retention.ms", "retention.bytes"] { settings[limit] = "-1" }
        settings["remote.log.copy.disable"] = nil
        for setting in overrides { settings[setting.name] = setting.value }
        settings[PartitionImporter.sourceSetting] = source
        do {
            _ = try await client.topics.create(
                name,
                partitions: Int32(topic.partitionCount),
                settings: settings.map { ($0.key, $0.value) }
            )
        } catch {
            guard case KafkaClientError.refused(.topicAlreadyExists, _) = error else { throw error }
            let isResumed = try await client.settings.ofTopic(name).contains {
                $0.name == PartitionImporter.sourceSetting && $0.value == source
            }
            if isResumed {
                guard !overrides.isEmpty else { return }
                return try await client.settings.setTopic(
                    name,
                    overrides.map { ($0.name, $0.value) }
                )
            }
            throw CommandFailure(
                failure: "topic \(name) already exists",
                cause: "a recovery never writes to an existing topic",
                fix: "choose another name with --as"
            )
        }
    }

    private func importer(of partition: Int, logStart: Int64) async throws -> PartitionImporter {
        try await PartitionImporter(
            client,
            MartletClientCore.TopicPartition(name, Int32(partition)),
            source: source,
            logStart: logStart,
            codecs: .system
        )
    }

    private mutating func fill(from manifest: RemoteManifest, in group: GroupID) async throws {
        let importer = try await importer(
            of: manifest.partition,
            logStart: manifest.logStart.number
        )
        let resumed = await importer.endOffset
        for segment in manifest.segments where segment.endOffset.number > resumed {
            let isWhole = try await copy(segment, of: manifest.partition, in: group, to: importer)
            guard isWhole || skipsDamage else { break }
            try await importer.write([], upTo: segment.endOffset.number)
        }
        try await importer.flush()
        recovered.append((manifest.partition, manifest.logStart.number, await importer.endOffset))
    }

    /// Returns false if a part of the segment is missing or damaged.
    private mutating func copy(
        _ segment: RemoteSegment,
        of partition: Int,
        in group: GroupID,
        to importer: PartitionImporter
    ) async throws -> Bool {
        let known = problems.count
        func read<Value>(
            _ part: Int?,
            _ range: Range<Int>?,
            _ decode: (ByteSlice) throws -> Value
        ) async throws -> Value? {
            let key = topic.keys.key(of: segment.id, part: part, in: group)
            do {
                return try decode(try await store.get(key, range: range))
            } catch {
                // An outage is not damage, and must not become a gap.
                let kind = (error as? ObjectStoreError)?.kind
                guard kind == nil || kind == .notFound || kind == .invalidRange else { throw error }
                let offsets = "\(segment.baseOffset) and \(segment.endOffset)"
                problems.append(
                    "partition \(partition) lacks records between offsets \(offsets): \(key): \(error)"
                )
                return nil
            }
        }
        guard let index = try await read(nil, nil, { try RemoteIndex(stored: $0, of: segment) })
        else { return false }
        for (number, block) in index.locations.enumerated() {
            let batches = try await read(block.part, block.range) {
                try index.committedBatches(in: $0, number, of: segment)
            }
            guard batches != nil || skipsDamage else { break }
            if let batches, let last = batches.last {
                try await importer.write(batches, upTo: last.endOffset.number)
            }
        }
        return problems.count == known
    }
}
