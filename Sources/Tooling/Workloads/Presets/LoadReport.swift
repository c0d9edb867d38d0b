/// What `bench kv` or `bench stream` measured.
public struct LoadReport: Sendable {
    /// Requests on keys, or records.
    public internal(set) var completed = 0

    /// Of record batches, as they are on the wire.
    public internal(set) var bytes = 0

    /// Requests or batches that failed for good.
    public internal(set) var errors = 0

    /// Attempts that were rejected, by gRPC status number or Kafka error name.
    public internal(set) var refused: [String: Int] = [:]

    /// Attempts without a response; a batch is sent again, and may be in the topic twice.
    public internal(set) var unanswered = 0

    /// From the first request to the last response.
    public internal(set) var seconds = 0.0

    /// Of successful requests, from their intended start.
    public internal(set) var latency = LatencyHistogram()

    /// `completed` per second.
    public var throughput: Double { seconds > 0 ? Double(completed) / seconds : 0 }

    /// Adds what another connection measured at the same time.
    mutating func add(_ other: LoadReport) {
        completed += other.completed
        bytes += other.bytes
        errors += other.errors
        refused.merge(other.refused, uniquingKeysWith: +)
        unanswered += other.unanswered
        seconds = max(seconds, other.seconds)
        latency.merge(other.latency)
    }
}
