internal import NIOCore

/// The producer's fixed limits and intervals.
enum ProducerLimits {
    /// The batches that a broker remembers per producer and partition, and so can deduplicate.
    static let inFlightMax = 5

    /// The largest record or batch, which keeps a request below Kafka's default limit of 100 MiB.
    static let recordBytesMax = 90 << 20

    /// The size after which a request takes no further batch.
    static let requestBytes = 2 << 20

    /// The topics that one producer can write to, because it keeps their sequence numbers.
    static let topicsMax = 10_000

    /// What the buffer counts for each batch, besides its records.
    static let batchOverheadBytes = 256

    /// How long after an acknowledgement a broker is sure to remember the producer.
    static let producerStateLifetime = TimeAmount.seconds(30)

    /// How long a request stays unanswered before the producer looks for a new leader.
    static let stallTime = TimeAmount.seconds(2)

    /// The shortest time between metadata requests for topics that are already known.
    static let metadataInterval = TimeAmount.milliseconds(100)
}
