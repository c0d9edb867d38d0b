/// What the load generator measured in a run.
public struct WorkloadReport: Sendable {
    /// From the start of the schedule to its end or the last response, whichever is later.
    public internal(set) var seconds = 0.0
    public internal(set) var operations: [Workload.Operation: OperationStatistics] = [:]
    public internal(set) var deliveries: [Delivery: OperationStatistics] = [:]

    /// How long operations waited in the generator after their intended start.
    public internal(set) var startDelay = LatencyHistogram()

    /// About how many operations were never started, because the run fell too far behind.
    public internal(set) var unsent = 0

    /// How much the keyspace grew; nil if it is unknown.
    public internal(set) var keyspaceGrowthBytes: Int64?

    /// The size of the run's topics on all running nodes together; nil if it is unknown.
    public internal(set) var topicBytes: Int64?

    public var completed: Int { operations.values.reduce(0) { $0 + $1.completed } }

    public var errors: Int {
        (Array(operations.values) + deliveries.values).reduce(unsent) { $0 + $1.errors }
    }
}
