internal import FoundationEssentials
public import MartletClientCore
internal import MartletHost
internal import MartletKafkaWire

/// The new offsets of a consumer group or a queue in one topic, and the records that they skip.
public struct OffsetReset: Sendable {
    /// One partition's offsets.
    public struct Move: Sendable {
        public let partition: Int32

        /// Nil if the group has no offset yet.
        public let before: Int64?
        public let offset: Int64

        /// From the partition's start to its end.
        let range: ClosedRange<Int64>

        /// Negative if records are delivered again.
        var skipped: Int64 {
            offset - min(max(before ?? range.lowerBound, range.lowerBound), range.upperBound)
        }
    }

    /// How far the clock that a time was read from may be ahead of this one.
    private static let clockSkewMilliseconds: Int64 = 60_000

    public let moves: [Move]
    public let plan: LossPlan
    private let topic: String
    private let topicID: KafkaUUID

    /// Resolves `position` in these partitions, or in all if none is named.
    ///
    /// `owner` is a phrase such as "group billing", and `current` has its offsets in the topic.
    public init(
        of owner: String,
        in topic: String,
        partitions: [Int32],
        from current: [Int32: Int64],
        to position: RecordPosition,
        _ client: any KafkaCluster
    ) async throws {
        self.topic = topic
        topicID = try await client.topics.describe(topic).topicID
        // The ends are read first, so that a record that arrives meanwhile is not skipped.
        let ends = try await RecordPosition.end.offsets(
            in: topic,
            partitions: partitions,
            of: client
        )
        let indexes = ends.keys.sorted()
        let starts = try await RecordPosition.start.offsets(
            in: topic,
            partitions: indexes,
            of: client
        )
        let wanted = try await position.offsets(in: topic, partitions: indexes, of: client)
        moves = indexes.compactMap { index in
            guard let start = starts[index], let end = ends[index], let offset = wanted[index]
            else { return nil }
            return Move(
                partition: index,
                before: current[index],
                offset: max(start, min(offset, end)),
                range: start...max(start, end)
            )
        }
        let action = "reset \(owner) in \(Count.of(moves.count, "partition")) of \(topic)"
        plan = try Self.plan(action, moves, to: position, now: Date().milliseconds)
    }

    /// The offsets to commit; throws if another topic has taken the name since they were resolved.
    public func offsets(
        _ client: any KafkaCluster
    ) async throws(KafkaClientError) -> [CommittedOffset] {
        guard try await client.topics.describe(topic).topicID == topicID else {
            throw .refused(.invalidRequest, "topic '\(topic)' was deleted and created again")
        }
        return moves.map {
            CommittedOffset(topic: topic, partition: $0.partition, offset: $0.offset)
        }
    }

    /// Throws if a position past the end, which is probably mistyped, would skip records.
    static func plan(
        _ action: String,
        _ moves: [Move],
        to position: RecordPosition,
        now: Int64
    ) throws(KafkaClientError) -> LossPlan {
        let replayed = Int(moves.map { max(0, -$0.skipped) }.saturatingSum)
        let effect = "this skips \(unread(in: moves)) and replays \(Count.of(replayed, "record"))"
        var plan = LossPlan(action, effects: [effect])
        let beyond: [Move]
        let problem: String
        switch position {
        case .offset(let offset):
            if let move = moves.first(where: { offset < $0.range.lowerBound }) {
                plan.effects.append(
                    "partition \(move.partition) has no records before offset \(move.range.lowerBound)"
                )
            }
            beyond = moves.filter { offset > $0.range.upperBound }
            problem = "offset \(offset) is past the end of \(Count.of(beyond.count, "partition"))"
        case .time(let time) where time > now + clockSkewMilliseconds:
            beyond = moves.filter { $0.offset == $0.range.upperBound }
            problem = "the time is in the future"
        case .start, .end, .beforeEnd, .time, .ago: return plan
        }
        guard !beyond.contains(where: { $0.skipped > 0 }) else {
            throw .refused(
                .invalidRequest,
                "\(problem), so \(unread(in: beyond)) would be skipped: "
                    + "give an offset that exists, a past time with its zone, or 'end'"
            )
        }
        if !beyond.isEmpty { plan.effects.append("\(problem), so the end is used") }
        return plan
    }

    private static func unread(in moves: [Move]) -> String {
        Count.of(Int(moves.map { max(0, $0.skipped) }.saturatingSum), "unread record")
    }
}

extension KafkaGroups {
    /// A consumer group's offsets in one topic, by partition.
    public func committedOffsets(
        of group: String,
        in topic: String
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        let offsets = try await committedOffsets(of: group).filter { $0.topic == topic }
        return Dictionary(offsets.map { ($0.partition, $0.offset) }) { first, _ in first }
    }
}
