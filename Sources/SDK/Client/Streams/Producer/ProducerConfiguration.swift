internal import MartletModel
public import MartletResilience

/// How a producer batches, buffers and retries.
///
/// Producers are always idempotent and wait for a majority of replicas (`acks=all`).
public struct ProducerConfiguration: Sendable {
    /// A codec for batches; consumers in every language decompress all of them.
    public enum Compression: Sendable, CaseIterable {
        /// No compression.
        case none

        /// Compresses well, but slowly.
        case gzip

        /// Fast, with moderate compression.
        case snappy

        /// The fastest, with moderate compression.
        case lz4

        /// Compresses as well as gzip, and much faster.
        case zstd

        var codec: CompressionCodec {
            switch self {
            case .none: .none
            case .gzip: .gzip
            case .snappy: .snappy
            case .lz4: .lz4
            case .zstd: .zstd
            }
        }
    }

    /// The codec for batches.
    public var compression: Compression

    /// How long a batch that is not full waits for more records; a flush ends the wait.
    public var linger: Duration

    /// How keys select partitions.
    public var partitioner: Partitioner

    /// The size at which a batch is full, before compression; a larger record is a batch of its own.
    ///
    /// The producer splits batches that exceed their topic's `max.message.bytes`.
    public var batchBytes = 1_000_000

    /// The size of all unacknowledged records at which sending waits, before compression.
    public var bufferBytes = 32 << 20

    /// The most requests in flight to one broker, from 1 to 5.
    public var maxInFlightRequests = 5

    /// How long after `linger` a record fails if it is still unacknowledged, including all retries.
    ///
    /// It also limits the wait for a topic's metadata, and for each step of a transaction.
    public var deliveryTimeout = Duration.seconds(120)

    /// How long records wait for a topic that the broker does not know, as just after its creation.
    public var unknownTopicTimeout = Duration.seconds(3)

    /// The age at which a topic's metadata is refreshed, which is how new partitions come into use.
    public var metadataMaxAge = Duration.seconds(30)

    /// How long a transaction may stay open before the broker aborts it.
    public var transactionTimeout = Duration.seconds(60)

    /// The delays between retries.
    public var backoff = Backoff.standard

    /// Limits the share of requests that are retries; a retry over the budget waits instead of failing.
    ///
    /// With nil, each producer has a standard budget of its own.
    public var retryBudget: RetryBudget?

    /// Receives the outcome of each batch, before the results of its records are available.
    ///
    /// The producer sends nothing while the closure runs, so it must be quick.
    public var onDelivery: (@Sendable (DeliveryReport) -> Void)?

    /// Whether a batch that is too large for its topic is split, instead of failing.
    package var splitsBatches = true

    /// Whether any acknowledgement restarts the delivery timeout of all records, as for a bulk load.
    package var extendsTimeoutOnProgress = false

    /// Whether requests use the client's shared connections, as for one producer per partition.
    package var sharesConnections = false

    /// Whether transactions use KIP-890's protocol where the cluster offers it.
    var allowsTransactionV2 = true

    /// Creates a configuration.
    ///
    /// - Parameters:
    ///   - compression: The codec for batches.
    ///   - linger: How long a batch that is not full waits for more records.
    ///   - partitioner: How keys select partitions.
    public init(
        compression: Compression = .none,
        linger: Duration = .milliseconds(5),
        partitioner: Partitioner = .murmur2
    ) {
        self.compression = compression
        self.linger = linger
        self.partitioner = partitioner
    }

    func validate() throws(MartletError) {
        func require(_ isValid: Bool, _ message: String) throws(MartletError) {
            if !isValid { throw MartletError(.invalidConfiguration, message) }
        }
        let day = Duration.seconds(86_400)
        try require(
            (1...ProducerLimits.recordBytesMax).contains(batchBytes),
            "batchBytes must be between 1 and \(ProducerLimits.recordBytesMax)"
        )
        try require(bufferBytes > 0, "bufferBytes must be positive")
        try require(
            (1...ProducerLimits.inFlightMax).contains(maxInFlightRequests),
            "maxInFlightRequests must be between 1 and \(ProducerLimits.inFlightMax)"
        )
        try require(
            [linger, unknownTopicTimeout, metadataMaxAge].allSatisfy(
                (Duration.zero...day).contains
            ),
            "linger, unknownTopicTimeout and metadataMaxAge must be between zero and 1 day"
        )
        try require(
            [deliveryTimeout, transactionTimeout].allSatisfy((.milliseconds(1)...day).contains),
            "deliveryTimeout and transactionTimeout must be between 1 millisecond and 1 day"
        )
    }
}
