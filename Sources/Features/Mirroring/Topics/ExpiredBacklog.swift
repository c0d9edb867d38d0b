internal import MartletClientCore

/// Finds unread records that retention would delete right after a promotion; it reads only the target.
enum ExpiredBacklog {
    static let setting = "retention.ms"

    /// Returns the retention of each of `names` in which a group has not read records that are past it.
    static func find(
        in names: Set<String>,
        groups: NameFilter,
        on target: any KafkaCluster
    ) async throws -> [String: String] {
        guard !names.isEmpty else { return [:] }
        let ledger = try await TopicLedger(on: target)
        let topics = Array(try await TopicDescription.all(on: target) { names.contains($0) }.values)
        let starts = try await target.allOffsets(.start, in: topics)
        let ends = try await target.allOffsets(.end, in: topics).mapValues {
            CopyPosition(copied: $0)
        }
        let reader = GroupOffsetCopier(source: target, target: target, filter: groups)
        let offsets = try await reader.groups().concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            group -> [TopicPartition: Int64] in
            try await reader.compare(group, ends).original.mapValues(\.offset)
        }
        let slowest = Dictionary(offsets.joined().map { ($0.key, $0.value) }) { min($0, $1) }
        let found = try await topics.concurrentMap(limit: MirrorLimits.concurrentCallsMax) {
            topic -> (String, String)? in
            guard topic.partitions.contains(where: { slowest[$0] != nil }),
                let retention = ledger.notes(of: topic.name).deferred[setting] ?? topic[setting],
                let time = topic.expiryTime(retention: retention)
            else { return nil }
            for (index, kept) in try await target.partitions.offsets(
                of: .time(time),
                in: topic.name
            ) {
                let partition = TopicPartition(topic.name, index)
                guard let offset = slowest[partition] else { continue }
                if max(offset, starts[partition] ?? 0) < kept { return (topic.name, retention) }
            }
            return nil
        }
        return Dictionary(found.compactMap(\.self)) { first, _ in first }
    }
}
