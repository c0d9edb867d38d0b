internal import MartletClientCore
internal import MartletKafkaWire

/// Reports on the topics of a target.
struct TopicInspector {
    /// The selected topics of the source, read after the target's so that lag is never understated.
    private struct Source {
        var topics: [String: TopicDescription]
        var starts: [TopicPartition: Int64]
        var ends: [TopicPartition: Int64]
        var groups: [MirrorReport.Group]
    }

    let settings: MirrorSettings
    let target: KafkaClient

    func inspect(into report: inout MirrorReport) async throws {
        let ledger = try await TopicLedger(on: target)
        var copies = try await TopicDescription.all(
            matching: settings.topics ?? NameFilter(["*"]),
            on: target
        )
        // Without a selection, a topic that a restore is filling is left out too.
        if settings.topics == nil {
            copies = try copies.filter {
                try ledger.role(of: $0.value) != .unrelated
                    && $0.value.importSource?.hasPrefix(TopicDescription.identityPrefix) != false
            }
        }
        let filter = settings.topics ?? NameFilter(Array(copies.keys))
        guard settings.topics != nil || !copies.isEmpty else { return }
        let positions = try await self.positions(of: Array(copies.values), ledger)
        let source = await report.readSource(settings.source.kafka) { port in
            try await port.withKafka { try await read($0, filter, positions) }
        }
        report.groups = source?.groups ?? []
        for name in Set(copies.keys).union(filter.literals).union(
            source?.topics.keys.map { $0 } ?? []
        ).sorted() {
            var copy = MirrorReport.Copy(kind: .topic, name: name, state: .pending)
            do {
                try describe(&copy, copies[name], ledger, positions, source)
            } catch {
                guard error is MirrorError else { throw error }
                (copy.state, copy.problem) = (.blocked, explain(error))
            }
            report.copies.append(copy)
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
                    map: checkpoint.state.map
                )
            }
        }
        return positions
    }

    private func read(
        _ client: KafkaClient,
        _ filter: NameFilter,
        _ positions: [TopicPartition: CopyPosition]
    ) async throws -> Source {
        let topics = try await TopicDescription.all(matching: filter, on: client)
        let copier = GroupOffsetCopier(source: client, target: target, filter: settings.groups)
        let groups = try await copier.groups().concurrentMap(limit: Limits.concurrentCallsMax) {
            group in
            let missing = try await copier.compare(group, positions).missing
            return MirrorReport.Group(
                name: group.name,
                partitionsBehind: missing.count,
                isActive: group.isActive
            )
        }
        return Source(
            topics: topics,
            starts: try await client.allOffsets(.start, in: Array(topics.values)),
            ends: try await client.allOffsets(.committedEnd, in: Array(topics.values)),
            groups: groups.filter { $0.partitionsBehind > 0 }
        )
    }

    private func describe(
        _ copy: inout MirrorReport.Copy,
        _ topic: TopicDescription?,
        _ ledger: TopicLedger,
        _ positions: [TopicPartition: CopyPosition],
        _ source: Source?
    ) throws {
        let original = source?.topics[copy.name]
        guard let topic else {
            if source != nil, original == nil { throw MirrorError.topicMissing }
            return
        }
        let origin: String
        switch try ledger.role(of: topic) {
        case .unrelated: throw MirrorError.topicExists
        case .promoted(let isTranslated):
            (copy.state, copy.isTranslated) = (.promoted, isTranslated)
            return
        case .copy(let identity, let isTranslated):
            (copy.state, copy.isTranslated, copy.isPromotable) = (.mirrored, isTranslated, true)
            origin = identity
        }
        let isCurrent = original?.identity == origin
        let partitions =
            (isCurrent ? original : topic)?.partitions.sorted { $0.index < $1.index } ?? []
        let statuses = partitions.compactMap { ledger.statuses[$0] }
        copy.positions = partitions.map {
            MirrorReport.Position(
                partition: $0.index,
                copied: positions[$0]?.copied ?? 0,
                sourceEnd: isCurrent ? source?.ends[$0] : ledger.statuses[$0]?.sourceEnd
            )
        }
        copy.recordedAt = isCurrent ? nil : statuses.map(\.time).min()
        copy.problem = statuses.compactMap(\.problem).first
        guard let source else { return }
        guard isCurrent else {
            throw original == nil ? MirrorError.topicMissing : MirrorError.topicReplaced
        }
        if statuses.contains(where: \.hasDiverged) {
            throw MirrorError.diverged(copy.problem ?? "")
        }
        for partition in partitions {
            guard let copied = positions[partition]?.copied else {
                copy.state = .pending
                continue
            }
            if let start = source.starts[partition], copied > 0, copied < start {
                throw MirrorError.lost(copied..<start)
            }
            if let end = source.ends[partition], copied > end {
                throw MirrorError.truncated(at: copied)
            }
        }
    }
}
