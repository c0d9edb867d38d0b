/// Where a record was written.
public struct RecordMetadata: Sendable, Hashable {
    /// The topic's name.
    public let topic: String

    /// The partition's index.
    public let partition: Int32

    /// The record's offset; -1 in the rare case that the broker confirmed a retry without it.
    public let offset: Int64
}

/// The pending result of one record, which costs no allocation and may be discarded.
public struct Delivery: Sendable {
    let batch: BatchResult
    let index: Int

    /// Whether this is the next record of the same batch.
    package func follows(_ other: Delivery) -> Bool {
        batch === other.batch && index == other.index + 1
    }

    /// Waits until a majority of the partition's replicas has stored the record.
    ///
    /// Cancellation ends the wait, but does not withdraw the record.
    ///
    /// - Returns: Where the record was written.
    /// - Throws: ``MartletError`` if the broker rejected the record or the delivery timeout passed;
    ///   ``MartletError/isOutcomeUnknown`` tells whether it may have been written all the same.
    public func result() async throws -> RecordMetadata {
        var (batch, index) = (batch, index)
        while true {
            switch try await batch.wait() {
            case .written(let topicPartition, let base):
                let offset = base < 0 ? -1 : base &+ Int64(index)
                return RecordMetadata(
                    topic: topicPartition.topic,
                    partition: topicPartition.partition,
                    offset: offset
                )
            case .failed(let error): throw error
            case .split(let first, let count, let second):
                (batch, index) = index < count ? (first, index) : (second, index - count)
            }
        }
    }
}

/// The outcome of one batch of consecutive records, for ``ProducerConfiguration/onDelivery``.
public struct DeliveryReport: Sendable {
    /// The partition that the records were for.
    public let partition: TopicPartition

    /// The number of records.
    public let recordCount: Int

    /// The offset of the first record as in ``RecordMetadata/offset``, or why all of them failed.
    public let result: Result<Int64, MartletError>

    /// Whether the partition's leader rejected this very batch.
    let isRejection: Bool
}

typealias BatchResult = Promise<BatchOutcome>

/// What became of a batch.
enum BatchOutcome: Sendable {
    case written(TopicPartition, baseOffset: Int64)
    case failed(MartletError)

    /// The batch was too large for its topic; the first of its two halves has `count` records.
    case split(BatchResult, count: Int, BatchResult)
}
