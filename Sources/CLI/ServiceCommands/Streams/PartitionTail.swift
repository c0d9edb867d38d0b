import MartletCLISupport
import MartletClientCore
import MartletCompression
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletResources
import MartletStreams

/// Finds a partition's last records by reading them.
///
/// Subtracting from the end would count the offsets that have no record: transaction markers, compacted
/// records, and the trillions that a restore skips.
struct PartitionTail {
    private static let fetchBytes: Int32 = 256 << 10

    /// How much further back each probe of a range without records goes.
    private static let probeGrowth: Int64 = 16

    let partition: MartletClientCore.TopicPartition

    /// From before the offsets were looked up, so that they cannot be applied to a recreated topic.
    let topicID: KafkaUUID
    var committedOnly: Bool = true
    let client: KafkaClient

    /// Where the last `count` records in `offsets` begin; its start if it has fewer.
    func start(ofLast count: Int64, in offsets: Range<Int64>) async throws -> Int64 {
        var (missing, end): (Int64, Int64) = (count, offsets.upperBound)
        while missing > 0 {
            guard missing < end - offsets.lowerBound else { return offsets.lowerBound }
            let window: Range<Int64> = end - missing..<end
            let found: Int64 = try await records(in: window, countingTo: missing)
            missing -= found
            end = window.lowerBound
            if found == 0 { end = try await endOfRecords(in: offsets.lowerBound..<end) }
        }
        return end
    }

    func hasRecords(in offsets: Range<Int64>) async throws -> Bool {
        try await records(in: offsets, countingTo: 1) > 0
    }

    /// The offset after the last record in `offsets`; its start if it has none.
    private func endOfRecords(in offsets: Range<Int64>) async throws -> Int64 {
        var (low, high, step): (Int64, Int64, Int64) = (offsets.lowerBound, offsets.upperBound, 1)
        while low < high {
            let probe: Int64 = max(high - step, low + (high - low) / 2)
            if try await hasRecords(in: probe..<high) { low = probe + 1 } else { high = probe }
            step = min(step, .max / Self.probeGrowth) * Self.probeGrowth
        }
        return low
    }

    /// Stops fetching once it has seen `limit` records, or if retention has overtaken it.
    private func records(in offsets: Range<Int64>, countingTo limit: Int64) async throws -> Int64 {
        var (position, count): (Int64, Int64) = (offsets.lowerBound, 0)
        while position < offsets.upperBound, count < limit,
            let answer = try await client.partitions.fetchBatches(
                of: partition,
                topicID: topicID,
                from: position,
                committedOnly: committedOnly,
                bytesMax: Self.fetchBytes
            )
        {
            let fetched: FetchedBatches = try FetchedBatches(answer, from: position)
            guard fetched.nextOffset > position else { throw KafkaClientError.timedOut }
            for batch in fetched.batches
            where count < limit && batch.header.baseOffset.number < offsets.upperBound {
                var records: [Record] = []
                try batch.decodeRecords(
                    at: position..<offsets.upperBound,
                    into: &records,
                    codecs: .system
                )
                count += Int64(records.count)
            }
            position = fetched.nextOffset
        }
        return count
    }
}

extension RecordPosition {
    /// Like `offsets(in:partitions:of:)`, but `beforeEnd` counts records instead of offsets.
    func recordOffsets(
        in topic: String,
        partitions: [Int32],
        committedOnly: Bool = true,
        of client: KafkaClient
    ) async throws -> [Int32: Int64] {
        guard case .beforeEnd(let count) = self, count > 0 else {
            return try await offsets(in: topic, partitions: partitions, of: client)
        }
        let topicID = try await client.topics.describeWhenLed(topic).topicID
        var found = try await Self.start.offsets(in: topic, partitions: partitions, of: client)
        let ends: [Int32: Int64] = try await client.partitions.offsets(
            of: committedOnly ? .committedEnd : .end,
            in: topic,
            partitions: found.keys.sorted()
        )
        for (index, end) in ends {
            guard let start = found[index], start < end else { continue }
            let tail: PartitionTail = PartitionTail(
                partition: MartletClientCore.TopicPartition(topic, index),
                topicID: topicID,
                committedOnly: committedOnly,
                client: client
            )
            found[index] = try await tail.start(ofLast: count, in: start..<end)
        }
        return found
    }
}

extension OffsetReset {
    /// A reset counts back in offsets, so it would stop among skipped ones, after the records that were meant.
    func requireNoJump(
        before position: RecordPosition,
        in topic: String,
        _ client: KafkaClient
    ) async throws {
        guard case .beforeEnd(let count) = position else { return }
        for move in moves where move.offset > IdentifierClock.gapMin {
            let index: Int32 = move.partition
            let topicID = try await client.topics.describeWhenLed(topic).topicID
            let found = try await position.recordOffsets(in: topic, partitions: [index], of: client)
            let distant: Int64 = move.offset - IdentifierClock.gapMin
            let tail = PartitionTail(
                partition: MartletClientCore.TopicPartition(topic, index),
                topicID: topicID,
                client: client
            )
            guard let start = found[index], start < distant,
                try await tail.hasRecords(in: start..<distant)
            else { continue }
            throw CLIError(
                failure: "cannot count back \(count) in partition \(index)",
                cause: "its offsets jump among those records, as after a restore",
                fix: "use --partition \(index) --to \(start), or give a time"
            )
        }
    }
}
