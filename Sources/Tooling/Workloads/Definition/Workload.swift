/// A load on a cluster, as a workload file describes it (docs/operations/capacity.md).
public struct Workload: Sendable, Equatable {
    public enum Operation: String, Sendable, CaseIterable {
        case put, get, range, delete, txn

        /// One batch of records to one partition.
        case produce
    }

    /// A higher rate during the last `length` seconds of every `period` seconds.
    public struct Bursts: Sendable, Equatable {
        public var rate: Double
        public var period: Double
        public var length: Double
    }

    /// The keys of one keyspace.
    public struct Keys: Sendable, Equatable {
        public var count = 10_000
        public var distribution = Distribution.uniform
        public var keyBytes = 32
        public var valueBytes = 256...256

        /// The number of keys that a `range` returns.
        public var rangeLimit = 20
        public var isSerializable = false

        /// Whether every key is written before the measurement.
        public var preloads = true

        /// Each watcher receives every change.
        public var watchers = 0

        /// How long old versions are kept.
        ///
        /// Only planning uses it.
        public var historySeconds = 3_600.0

        /// Nil for a keyspace on every node.
        ///
        /// Only planning uses it.
        public var replicas: Int?
    }

    public struct Topic: Sendable, Equatable {
        public var name: String

        /// The topic's part of `produce`, relative to the other topics.
        public var weight = 1.0
        public var partitions = 6

        /// How batches are spread over the partitions.
        public var distribution = Distribution.uniform

        /// Nil for the cluster's default.
        public var replicas: Int?
        public var retentionSeconds = 7 * 86_400.0
        public var valueBytes = 1_024...1_024
        public var batchRecords = 1

        /// Each group reads every record.
        public var groups = 0
        public var consumersPerGroup = 1
    }

    public var seconds = 30.0

    /// Ends the load after this many operations, instead of after `seconds`; only presets set it.
    public var count: Int?

    /// Operations per second outside bursts; nil for a closed loop.
    public var rate: Double?
    public var bursts: Bursts?

    /// Whether operations arrive at even intervals, not as a Poisson process; only presets set it.
    var isEvenlySpaced = false

    /// Connections per protocol; a Kafka connection has a socket for each node.
    public var connections = 3

    /// The most operations in flight; nil for a default that depends on the kind of loop.
    public var concurrency: Int?
    public var seed: UInt64 = 1

    /// Relative weights, of which at least one is positive.
    public var weights: [Operation: Double] = [:]
    public var keys = Keys()
    public var topics: [Topic] = []
}

extension Workload {
    public var usesKeys: Bool {
        Operation.allCases.contains { $0 != .produce && share(of: $0) > 0 }
    }

    /// The fraction of all operations that are `operation`.
    public func share(of operation: Operation) -> Double {
        let total = Operation.allCases.reduce(0) { $0 + weights[$1, default: 0] }
        return weights[operation, default: 0] / total
    }

    /// The fraction of all operations that produce to `topic`.
    func share(of topic: Topic) -> Double {
        share(of: .produce) * topic.weight / topics.reduce(0) { $0 + $1.weight }
    }

    /// Operations per second over time, including bursts; zero for a closed loop.
    public var meanRate: Double { mean { $0 } }

    /// Operations per second during a burst.
    public var peakRate: Double { bursts?.rate ?? rate ?? 0 }

    /// Averages a function of the current rate over bursts and the time between them.
    func mean(of value: (Double) -> Double) -> Double {
        let base = value(rate ?? 0)
        guard let bursts else { return base }
        return base + (value(bursts.rate) - base) * bursts.length / bursts.period
    }

    /// Sets the rate outside bursts, and scales the bursts with it.
    public mutating func scale(toRate new: Double) {
        if let rate { bursts?.rate *= new / rate }
        rate = new
    }
}

extension ClosedRange<Int> {
    /// The mean of a size that is drawn uniformly from the range.
    var mean: Double { Double(lowerBound + upperBound) / 2 }
}

/// The bounds of a workload, which keep one load generator within its memory.
public enum WorkloadLimits {
    public static let rate = 0.001...10_000_000.0
    public static let seconds = 0.001...86_400.0

    /// Ten years.
    public static let retentionSeconds = 1.0...315_360_000.0
    static let connections = 1...256
    static let concurrency = 1...100_000
    public static let keyCount = 1...1_000_000_000
    static let keyBytes = 32...1_024
    public static let valueBytes = 0...1_048_576
    static let rangeLimit = 1...10_000
    static let watchers = 0...1_000
    static let topics = 100
    static let partitions = 1...100_000
    static let replicas = 1...9
    static let batchRecords = 1...100_000

    /// Below the default `max.message.bytes`.
    static let batchBytes = 1_040_000
    static let groups = 0...100
    static let consumersPerGroup = 1...100

    /// In all groups of all topics.
    static let consumers = 1_000
}
