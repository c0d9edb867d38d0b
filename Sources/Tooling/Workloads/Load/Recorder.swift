internal import MartletModel
internal import Synchronization

/// The outcomes of one kind of operation or delivery.
public struct OperationStatistics: Sendable {
    /// Further reasons are counted as "other".
    static let reasonsMax = 16

    public internal(set) var completed = 0

    /// Failed attempts that were repeated.
    public internal(set) var retries = 0

    /// Operations that failed for good, by reason.
    public internal(set) var failures: [String: Int] = [:]

    /// The reason of an operation that the ACLs did not allow, if there was one.
    public internal(set) var denial: String?

    /// From the intended start of the operation, or of the write that was delivered.
    public internal(set) var latency = LatencyHistogram()

    public var errors: Int { failures.values.reduce(0, +) }

    mutating func fail(_ reason: String, count: Int = 1) {
        let isListed = failures[reason] != nil || failures.count < Self.reasonsMax
        failures[isListed ? reason : "other", default: 0] += count
    }
}

/// What a workload's readers receive without asking for each item.
public enum Delivery: String, Sendable, CaseIterable {
    /// An event at a watcher.
    case watch

    /// A record at a consumer group.
    case consume
}

/// Collects the measurements of all tasks of a run.
final class Recorder: Sendable {
    struct State {
        var operations: [Workload.Operation: OperationStatistics] = [:]
        var deliveries: [Delivery: OperationStatistics] = [:]

        /// The deliveries that acknowledged writes should cause.
        var expected: [Delivery: Int] = [:]

        /// How late the generator started operations.
        var startDelay = LatencyHistogram()

        func missing(_ delivery: Delivery) -> Int {
            max(0, expected[delivery, default: 0] - (deliveries[delivery]?.completed ?? 0))
        }
    }

    private static let stampBytes = 8

    let state = Mutex(State())

    func update(_ operation: Workload.Operation, _ change: (inout OperationStatistics) -> Void) {
        state.withLock { change(&$0.operations[operation, default: OperationStatistics()]) }
    }

    func update(_ delivery: Delivery, _ change: (inout OperationStatistics) -> Void) {
        state.withLock { change(&$0.deliveries[delivery, default: OperationStatistics()]) }
    }

    func expect(_ count: Int, _ delivery: Delivery) {
        if count > 0 { state.withLock { $0.expected[delivery, default: 0] += count } }
    }

    /// Counts deliveries, and takes the latency of each value that is long enough to have a stamp.
    func delivered(_ values: [ByteSlice], _ delivery: Delivery) {
        let now = Uptime.now
        update(delivery) { statistics in
            statistics.completed += values.count
            for value in values where value.count >= Self.stampBytes {
                let stamp = (0..<Self.stampBytes).reduce(0 as UInt64) {
                    $0 << 8 | UInt64(value[$1])
                }
                statistics.latency.record(now - min(now, stamp))
            }
        }
    }

    /// Makes a value that starts with the intended time of its write, if there is one.
    static func value(bytes count: Int, stamp: UInt64? = nil) -> ByteSlice {
        var bytes = [UInt8](repeating: UInt8(ascii: "v"), count: count)
        guard let stamp, count >= stampBytes else { return ByteSlice(bytes) }
        for index in 0..<stampBytes {
            bytes[index] = UInt8(truncatingIfNeeded: stamp >> (8 * (stampBytes - 1 - index)))
        }
        return ByteSlice(bytes)
    }
}
