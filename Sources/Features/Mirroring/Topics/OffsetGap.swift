internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Ends an unverified copy with a gap, so that no offset that the source may have issued gets another record.
///
/// A consumer that resumes at such an offset reads across the gap, and misses none of the target's records.
struct OffsetGap: Sendable {
    /// The offset after the last copied record.
    let start: Int64
    let end: Int64

    /// Whether the partition was read up to `end`, so that `start` is certain.
    private let isRead: Bool

    /// Leaves a gap in each partition that is not promoted yet.
    static func leave(
        after copies: [MirrorReport.Copy],
        on client: KafkaClient
    ) async throws -> [MartletClientCore.TopicPartition: OffsetGap] {
        guard !copies.isEmpty else { return [:] }
        let names = Set(copies.map(\.name))
        let topics = try await TopicDescription.all(on: client, where: names.contains)
        let partitions: [MartletClientCore.TopicPartition] = topics.values.flatMap(\.partitions)
        let gaps: [OffsetGap?] = try await partitions.concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            partition in
            if let failure = topics[partition.topic]?.failure { throw failure }
            guard let source = topics[partition.topic]?.importSource else { return nil }
            do {
                return try await OffsetGap(in: partition, of: source, on: client)
            } catch {
                guard error.isFenced else { throw error }
                return nil
            }
        }
        return Dictionary(uniqueKeysWithValues: zip(partitions, gaps)).compactMapValues(\.self)
    }

    private init(
        in partition: MartletClientCore.TopicPartition,
        of source: String,
        on client: KafkaClient
    ) async throws {
        let importer = try await PartitionImporter(
            client,
            partition,
            source: source,
            logStart: 0,
            codecs: .system
        )
        let copied: Int64 = await importer.endOffset
        try await importer.skipLostOffsets(at: wallTime())
        end = await importer.endOffset
        // A running mirror may have added records in between.
        var (position, afterRecords): (Int64, Int64) = (copied, copied)
        while position < end {
            let read: CommittedBatches? = try? await client.partitions.committedBatches(
                of: partition,
                from: position,
                bytesMax: Int32(MirrorLimits.fetchBytes.lowerBound),
                codecs: .system
            )
            guard let read, read.nextOffset > position else { break }
            (position, afterRecords) = (
                read.nextOffset, read.batches.last?.endOffset.number ?? afterRecords
            )
        }
        (start, isRead) = (afterRecords, position >= end)
    }

    /// Moves the groups that have read everything across the gaps, which would otherwise count as their lag.
    static func moveGroups(
        _ filter: NameFilter,
        across gaps: [MartletClientCore.TopicPartition: OffsetGap],
        on client: KafkaClient
    ) async throws {
        guard !gaps.isEmpty else { return }
        let reader = GroupOffsetCopier(source: client, target: client, filter: filter)
        let ends: GroupOffsetCopier.Positions = gaps.mapValues { CopyPosition(copied: $0.end) }
        _ = try await reader.groups().filter { !$0.isActive }.concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            group in
            var moved: GroupOffsetCopier.Offsets = [:]
            for (partition, stored) in try await reader.compare(group, ends).original {
                guard let gap = gaps[partition], gap.isRead, stored.offset >= gap.start else {
                    continue
                }
                moved[partition] = GroupOffset(offset: gap.end, metadata: stored.metadata)
            }
            guard group.isShareGroup else {
                return try await client.commitOffsets(moved, group.name)
            }
            _ = try await ShareGroupCopier(group.name, from: client, to: client)
                .copy(startOffsets: moved.mapValues(\.offset))
        }
    }
}
