/// The coordinator's configuration; all durations are in milliseconds.
public struct TransactionSettings: Sendable, Equatable {
    /// The start of this coordinator's producer ID range, which must not overlap another's.
    public var producerIDBase: Int64 = 0

    public var timeoutMax = CoordinatorLimits.transactionTimeoutMax

    /// How long an unused transactional ID is kept: Kafka's `transactional.id.expiration.ms`.
    public var idRetention: Int64 = 7 * 86_400_000

    /// The interval between scans for idle IDs: Kafka's
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    public var idCheckInterval: Int64 = 3_600_000

    /// The interval between timeout scans: Kafka's
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    public var timeoutCheckInterval: Int64 = 10_000

    public init() {}
}
