internal import MartletClientCore
internal import MartletCompression
internal import MartletKafkaWire
internal import MartletModel

/// The records that a ShareFetch response has acquired.
struct ShareFetchResult: Sendable {
    var records: [(partition: SharePartition, record: ConsumerRecord, deliveryCount: Int)] = []

    /// The acquired offsets that have no record, which the consumer acknowledges by itself.
    var gaps: [(partition: SharePartition, offsets: ClosedRange<Int64>)] = []
    var lockDuration: Duration?

    /// Whether a partition failed, so that it may have records.
    var isPartial = false

    var isEmpty: Bool { records.isEmpty && gaps.isEmpty && !isPartial }

    /// Adds a partition's answer, whose batches may also hold records that other members have locked.
    mutating func add(
        _ answer: ShareFetchResponse.Partition,
        of partition: SharePartition,
        topic: String
    ) throws(KafkaClientError) {
        let ranges = answer.acquiredRecords.sorted { $0.firstOffset < $1.firstOffset }
        guard let first = ranges.first?.firstOffset, let last = ranges.map(\.lastOffset).max()
        else {
            return
        }
        guard first >= 0, last < .max, ranges.allSatisfy({ $0.firstOffset <= $0.lastOffset }) else {
            throw .invalidResponse("ShareFetch has an invalid range of offsets")
        }
        var decoded: [Record] = []
        let fetched = try FetchedBatches(
            FetchResponse.Partition(records: answer.records),
            from: first
        )
        for batch in fetched.batches {
            try batch.decodeRecords(at: first..<last + 1, into: &decoded, codecs: .system)
        }
        let topicPartition = TopicPartition(topic: topic, partition: partition.index)
        let storage = ConsumerRecord.Storage(partition: topicPartition, records: decoded)
        var index = 0
        for range in ranges {
            var expected = range.firstOffset
            while index < decoded.count, decoded[index].offset.number <= range.lastOffset {
                defer { index += 1 }
                let offset = decoded[index].offset.number
                guard offset >= expected else { continue }
                if offset > expected { gaps.append((partition, expected...offset - 1)) }
                let record = ConsumerRecord(storage: storage, index: index)
                records.append((partition, record, Int(range.deliveryCount)))
                expected = offset + 1
            }
            // A gap is never delivered again, so offsets beyond the batches are left to expire instead.
            let end = min(range.lastOffset, fetched.nextOffset - 1)
            if expected <= end { gaps.append((partition, expected...end)) }
        }
    }
}
