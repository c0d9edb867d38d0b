internal import MartletEnvironment
internal import MartletKafkaWire

/// A position that applies to each partition of a topic.
public enum RecordPosition: Sendable, Equatable {
    case start
    case end
    case offset(Int64)

    /// This many records before the end.
    case beforeEnd(Int64)

    /// Milliseconds since 1970.
    case time(Int64)

    /// This many milliseconds ago.
    case ago(Int64)

    /// Resolves the position in these partitions, or in all if none is named, clamped to their range.
    public func offsets(
        in topic: String,
        partitions: [Int32],
        of client: any KafkaCluster
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        let wanted = partitions.isEmpty ? nil : partitions
        let found = try await offsets(in: topic, wanted, of: client)
        if let missing = partitions.first(where: { found[$0] == nil }) {
            throw .refused(
                .unknownTopicOrPartition,
                "topic '\(topic)' has no partition \(missing)"
            )
        }
        return found
    }

    private func offsets(
        in topic: String,
        _ partitions: [Int32]?,
        of client: any KafkaCluster
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        switch self {
        case .start:
            return try await client.partitions.offsets(
                of: .start,
                in: topic,
                partitions: partitions
            )
        case .end:
            return try await client.partitions.offsets(of: .end, in: topic, partitions: partitions)
        case .time(let time):
            // Negative times are sentinels in ListOffsets.
            return try await client.partitions.offsets(
                of: .time(max(0, time)),
                in: topic,
                partitions: partitions
            )
        case .ago(let milliseconds):
            let time = max(0, Runtime.wallMilliseconds - milliseconds)
            return try await client.partitions.offsets(
                of: .time(time),
                in: topic,
                partitions: partitions
            )
        case .offset, .beforeEnd: break
        }
        let starts = try await client.partitions.offsets(
            of: .start,
            in: topic,
            partitions: partitions
        )
        let ends = try await client.partitions.offsets(of: .end, in: topic, partitions: partitions)
        return ends.reduce(into: [:]) { found, end in
            let start = starts[end.key] ?? 0
            found[end.key] = max(start, min(end.value, wanted(end.value)))
        }
    }

    private func wanted(_ end: Int64) -> Int64 {
        switch self {
        case .offset(let offset): offset
        case .beforeEnd(let count): end - min(count, end)
        case .start, .end, .time, .ago: end
        }
    }
}
