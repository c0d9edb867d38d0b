internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Reads the topics and groups of both clusters for a report.
struct TopicInspector {
    let settings: MirrorSettings
    let target: any KafkaCluster
    let depth: MirrorReport.Depth

    func inspect(into report: inout MirrorReport) async throws {
        let ledger = try await TopicLedger(on: target)
        let existing = try await TopicDescription.all(
            matching: settings.topics ?? NameFilter(["*"]),
            on: target
        )
        // Without a selection, a topic that a restore is filling is left out too.
        let copies = try existing.filter {
            try settings.topics != nil
                || ledger.role(of: $0.value) != .unrelated
                    && $0.value.importSource?.hasPrefix(TopicDescription.identityPrefix) != false
        }
        guard !report.selection.topics.isEmpty || !copies.isEmpty else { return }
        let positions = try await self.positions(of: Array(copies.values), ledger)
        let mirrored = copies.values.filter { $0.partitions.contains { positions[$0] != nil } }
        for topic in mirrored { report.selection.add(ledger.notes(of: topic.name)) }
        let selection = report.selection
        var comparison = TopicComparison(
            ledger: ledger,
            positions: positions,
            starts: try await target.allOffsets(.start, in: mirrored)
        )
        comparison.source = await report.readSource(settings.source.kafka) { port in
            try await port.withKafka { client in
                let topics = try await TopicDescription.all(on: client) { name in
                    copies[name] != nil || selection.selects(topic: name)
                }
                return try await read(topics, on: client, positions)
            }
        }
        report.groups = comparison.source?.groups ?? []
        report.groupBaseline = comparison.source?.baseline
        report.warnings += comparison.source?.warnings ?? []
        if comparison.source == nil {
            report.warnings += Set(mirrored.compactMap { ledger.notes(of: $0.name).unstarted })
                .sorted()
                .map { "the mirror last reported that it cannot copy \($0): see its log" }
        }
        let sourceNames = comparison.source.map { Array($0.topics.keys) } ?? []
        for name in Set(copies.keys).union(settings.topics?.literals ?? []).union(sourceNames)
            .sorted()
        {
            try comparison.add(name, existing[name], to: &report)
        }
    }

    private func positions(
        of topics: [TopicDescription],
        _ ledger: TopicLedger
    ) async throws -> [TopicPartition: CopyPosition] {
        let imported = topics.filter { $0.importSource != nil }
        var positions = try await target.allOffsets(.end, in: imported).mapValues {
            CopyPosition(copied: $0)
        }
        for topic in topics {
            for (index, checkpoint) in try ledger.checkpoints(of: topic)
            where !checkpoint.state.isPromoted {
                positions[TopicPartition(topic.name, index)] = CopyPosition(
                    copied: checkpoint.copied,
                    map: checkpoint.state.map,
                    lastRecord: checkpoint.state.lastRecord
                )
            }
        }
        return positions
    }

    /// The source is read after the target, and its ends last, so that lag is never understated.
    private func read(
        _ topics: [String: TopicDescription],
        on client: any KafkaCluster,
        _ positions: [TopicPartition: CopyPosition]
    ) async throws -> TopicComparison.Source {
        var source = TopicComparison.Source(topics: topics)
        let all = Array(topics.values)
        source.starts = try await client.allOffsets(.start, in: all)
        if depth == .contents {
            source.divergences = try await divergences(all, on: client, positions)
        }
        let copier = GroupOffsetCopier(source: client, target: target, filter: settings.groups)
        let listed = try await copier.groups()
        let groups = try await listed.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            [target] group -> (MirrorReport.Group, GroupOffsetCopier.Offsets) in
            let found = try await copier.compare(group, positions)
            let hasSettings = group.isShareGroup && !found.original.isEmpty
            let settings =
                hasSettings
                ? try await ShareGroupCopier(group.name, from: client, to: target)
                    .differingSettings() : []
            let row = MirrorReport.Group(
                name: group.name,
                partitionsBehind: found.missing.count,
                isActive: group.isActive,
                partitionsAhead: found.ahead.count,
                settings: settings
            )
            return (row, found.original)
        }
        source.baseline = GroupBaseline(
            positions: positions,
            offsets: Dictionary(zip(listed.map(\.id), groups.map(\.1))) { $1 }
        )
        source.groups = groups.map(\.0).filter { $0.partitionsBehind > 0 || !$0.mismatches.isEmpty }
        if depth == .contents {
            source.warnings = try await expiringBacklogs(of: groups, source, on: client)
        }
        source.ends = try await client.allOffsets(.end, in: all)
        source.stableEnds = try await client.allOffsets(.committedEnd, in: all)
        return source
    }

    private func divergences(
        _ topics: [TopicDescription],
        on client: any KafkaCluster,
        _ positions: [TopicPartition: CopyPosition]
    ) async throws -> [String: MirrorError] {
        let check = SourceCheck(source: client, target: target)
        let partitions = topics.flatMap { topic in
            topic.partitions.map { (partition: $0, topic: topic) }
        }
        let found = try await partitions.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            one -> (String, MirrorError)? in
            guard let position = positions[one.partition], position.copied > 0 else { return nil }
            do {
                try await check.run(one.partition, of: one.topic, position)
                return nil
            } catch {
                return (
                    one.topic.name,
                    error as? MirrorError
                        ?? .blocked("its records could not be compared: \(explain(error))")
                )
            }
        }
        return Dictionary(found.compactMap(\.self)) { first, _ in first }
    }

    /// Names the groups with unread records that only the source's segments keep from expiring.
    private func expiringBacklogs(
        of groups: [(MirrorReport.Group, GroupOffsetCopier.Offsets)],
        _ source: TopicComparison.Source,
        on client: any KafkaCluster
    ) async throws -> [String] {
        let consumed = Set(groups.flatMap { $0.1.keys.map(\.topic) }).sorted()
        return try await consumed.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            topic -> [String] in
            guard let time = source.topics[topic]?.expiryTime else { return [] }
            let kept = try await client.partitions.offsets(of: .time(time), in: topic)
            return groups.filter { _, offsets in
                kept.contains { index, first in
                    let partition = TopicPartition(topic, index)
                    return max(offsets[partition]?.offset ?? .max, source.starts[partition] ?? 0)
                        < first
                }
            }.map {
                "group '\($0.0.name)' has not read records of '\(topic)' that are past retention.ms, so the "
                    + "promotion will lift that limit: to avoid it, raise it on the source first"
            }
        }.flatMap(\.self)
    }
}
