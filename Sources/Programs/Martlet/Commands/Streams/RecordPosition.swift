import ArgumentParser
import Client
import NodeSettings
import KafkaWire

/// A position that applies to each partition of a topic.
enum RecordPosition: ExpressibleByArgument, Equatable {
    case start
    case end
    case offset(Int64)

    /// This many records before the end.
    case beforeEnd(Int64)

    /// Milliseconds since 1970.
    case time(Int64)

    /// This many milliseconds ago.
    case ago(Int64)

    static let syntax =
        "start, end, an offset, -10 (the last ten records), a duration ago such as 15m, 1h30m or 2d, "
        + "or an RFC 3339 time such as 2026-12-18T16:00:00+01:00"

    init?(argument: String) {
        switch argument {
        case "start", "beginning", "earliest": self = .start
        case "end", "latest": self = .end
        default:
            if let number = Int64(argument) {
                guard number > .min else { return nil }
                self = number < 0 || argument.hasPrefix("-") ? .beforeEnd(-number) : .offset(number)
            } else if let milliseconds = Self.duration(argument) {
                self = .ago(milliseconds)
            } else if let time = UTCTime.milliseconds(argument) {
                self = .time(time)
            } else {
                return nil
            }
        }
    }

    private static func duration(_ text: String) -> Int64? {
        let units: [Character: Int64] = ["s": 1_000, "m": 60_000, "h": 3_600_000, "d": 86_400_000]
        guard let unit = text.last.flatMap({ units[$0] }), let count = Int64(text.dropLast()),
            (0...1_000_000).contains(count)
        else { return Interval.nanoseconds(in: text).map { Int64($0 / 1_000_000) } }
        return count * unit
    }

    /// Resolves the position in these partitions, or in all if none is named, clamped to their range.
    func offsets(
        in topic: String,
        partitions: [Int32],
        of client: KafkaClient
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
        of client: KafkaClient
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        switch self {
        case .start: return try await client.offsets(of: .start, in: topic, partitions: partitions)
        case .end: return try await client.offsets(of: .end, in: topic, partitions: partitions)
        case .time(let time):
            // Negative times are sentinels in ListOffsets.
            return try await client.offsets(
                of: .time(max(0, time)),
                in: topic,
                partitions: partitions
            )
        case .ago(let milliseconds):
            let time = max(0, UTCTime.now - milliseconds)
            return try await client.offsets(of: .time(time), in: topic, partitions: partitions)
        case .offset, .beforeEnd: break
        }
        let starts = try await client.offsets(of: .start, in: topic, partitions: partitions)
        let ends = try await client.offsets(of: .end, in: topic, partitions: partitions)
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
