/// The exporter's limits.
enum OTLPLimits {
    /// The most that `OTEL_BSP_MAX_QUEUE_SIZE` may be: about 100 MiB of spans.
    static let queuedSpansMax = 131_072

    /// The most that `OTEL_BSP_MAX_EXPORT_BATCH_SIZE` may be, which keeps a request below 20 MiB.
    static let batchSpansMax = 8_192

    /// The shortest pause between two scheduled exports, so that a delay of zero does not spin.
    static let scheduleDelayMin = Duration.milliseconds(10)

    /// A longer response of the collector is not read.
    static let responseBytesMax = 64 << 10

    /// The pause before the first retry; it doubles for each further one, up to `backoffMax`.
    static let backoffMin = Duration.seconds(1)
    static let backoffMax = Duration.seconds(30)

    /// The longest that a `Retry-After` header can pause the exporter.
    static let retryAfterMax = Duration.seconds(300)

    /// The longest that a stopping node waits for its last spans to be exported.
    static let shutdownFlushMax = Duration.seconds(1)

    /// The shortest time between two log records about failed exports.
    static let warningInterval = Duration.seconds(60)

    /// The wall clock must have moved by this much before span times follow it.
    static let clockStepNanoseconds: UInt64 = 1_000_000
}
