/// Which queue a ``ShareConsumer`` works on, and how much work it takes at a time.
///
/// The lock duration, the delivery limit and where a new group starts are settings of the group; see
/// ``StreamsAdmin/alterShareGroupConfigs(_:to:)``.
public struct ShareConsumerConfiguration: Sendable {
    /// The share group, whose members divide the records among themselves.
    public var group: String

    /// The topics to consume.
    public var topics: Set<String>

    /// The most records that the consumer acquires ahead of the application.
    ///
    /// No other member can work on them meanwhile, so set it to 1 for jobs that take long.
    public var maxRecords = 100

    /// For how long after acquiring a record the consumer renews its lock; zero turns renewal off.
    ///
    /// A record that is still unacknowledged then goes to another member when its lock expires.
    public var maxLockRenewal = Duration.seconds(300)

    /// Whether a topic that does not exist is awaited, instead of failing the consumer.
    public var waitsForTopics = false

    /// The most records to acquire in all, so that `martlet queue consume -n` takes no job it will not print.
    package var recordLimit = Int.max

    /// Ends the deliveries once every partition has had no record for this long.
    package var idleTimeout: Duration?

    /// Fails the consumer once the cluster has been unavailable for this long.
    package var unavailabilityTimeout: Duration?

    /// Creates a configuration with the defaults.
    ///
    /// - Parameters:
    ///   - group: The share group's name.
    ///   - topics: The topics to consume.
    public init(group: String, topics: Set<String>) {
        self.group = group
        self.topics = topics
    }

    func validate() throws(MartletError) {
        try MartletError.validate(name: group, of: "group")
        for topic in topics { try MartletError.validate(name: topic, of: "topic") }
        guard !topics.isEmpty else {
            throw MartletError(.invalidConfiguration, "a share consumer needs at least one topic")
        }
        guard (1...Self.recordsMax).contains(maxRecords) else {
            throw MartletError(.invalidConfiguration, "maxRecords must be 1 to \(Self.recordsMax)")
        }
        guard maxLockRenewal >= .zero else {
            throw MartletError(.invalidConfiguration, "maxLockRenewal must not be negative")
        }
    }

    private static let recordsMax = 100_000
}
