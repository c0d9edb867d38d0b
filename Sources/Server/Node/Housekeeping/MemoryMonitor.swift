internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeSettings
internal import MartletSessions
internal import MartletTelemetry

/// Logs when a node outgrows its memory budget, and exports the budget as metrics.
///
/// The node keeps running either way: rejecting stored data would only make it unavailable.
struct MemoryMonitor {
    /// Five seconds.
    static let ticksBetweenChecks = 100

    private let budget: MemoryBudget
    private var ticksUntilCheck = 0
    private var isOverCapacity = false
    private var isNearLimit = false

    /// Each shard's thread has its own heap, so what one frees of its keys is of no use to another.
    var trimmer: HeapTrimmer

    init(_ budget: MemoryBudget) {
        self.budget = budget
        trimmer = HeapTrimmer(allowedBytes: budget.limit.bytes / 4 * 3)
    }

    /// Returns a warning once each time a threshold is crossed; the closures are called only for a check.
    mutating func tick(replicas: () -> Int, residentBytes: () -> Int) -> [LogRecord] {
        ticksUntilCheck -= 1
        guard ticksUntilCheck <= 0 else { return [] }
        ticksUntilCheck = Self.ticksBetweenChecks
        return [check(replicas: replicas()), check(residentBytes: residentBytes())].compactMap(
            \.self
        )
    }

    func writeMetrics(of shard: Shard, into page: inout Exposition) {
        page.write(.memoryLimit, UInt64(budget.limit.bytes))
        page.write(.memoryBudget) { samples in
            for (use, bytes) in budget.parts {
                samples.add(Exposition.labels([("use", use)]), UInt64(bytes))
            }
        }
        page.write(.budgetDelays) { samples in
            for delay in BudgetDelay.allCases {
                samples.add(Exposition.labels([("budget", "\(delay)")]), delay.count)
            }
        }
        if let keys = shard.keyspaces.memory?.usage {
            page.write(.keyMemory, UInt64(keys.bytes))
            page.write(.keyMemoryRejections, keys.rejectionCount)
        }
        page.write(.replicas, UInt64(shard.assignedReplicaCount))
        page.write(.replicaCapacity, UInt64(budget.replicaCapacity))
    }

    private mutating func check(replicas: Int) -> LogRecord? {
        let wasOver = isOverCapacity
        isOverCapacity = replicas > budget.replicaCapacity
        guard isOverCapacity, !wasOver else { return nil }
        return LogRecord(
            .warn,
            "the node holds more replicas than its memory budget has room for: give it more memory, "
                + "or move or delete partitions",
            [
                .number("replicas", UInt64(replicas)),
                .number("replica_capacity", UInt64(budget.replicaCapacity)),
            ]
        )
    }

    /// Warns above 90% of the limit, and again only after a fall below 80%.
    private mutating func check(residentBytes: Int) -> LogRecord? {
        let wasNear = isNearLimit
        isNearLimit = residentBytes > budget.limit.bytes / 10 * (wasNear ? 8 : 9)
        guard isNearLimit, !wasNear else { return nil }
        return LogRecord(
            .warn,
            "the node uses more than 90% of its memory: give it more, or compact or delete keys",
            [
                .number("resident_bytes", UInt64(residentBytes)),
                .number("memory_bytes", UInt64(budget.limit.bytes)),
            ]
        )
    }
}

extension MemoryBudget {
    /// The line that a node logs at its start.
    var logRecord: LogRecord {
        var fields: [LogRecord.Field] = [
            .number("memory_bytes", UInt64(limit.bytes)), .text("source", limit.source.rawValue),
        ]
        fields += parts.map { .number("\($0.use)_bytes", UInt64($0.bytes)) }
        fields.append(.number("replica_capacity", UInt64(replicaCapacity)))
        return LogRecord(.info, "memory budget", fields)
    }

    fileprivate var parts: [(use: String, bytes: Int)] {
        [
            ("records", recordBytes), ("keys", keyBytes), ("keyspace_log", logBytes),
            ("etcd_requests", etcdRequestBytes),
            ("etcd_responses", etcdResponseBytes), ("kafka_buffers", kafkaBufferBytes),
        ]
    }
}

extension Shard {
    /// The replicas that the cluster's metadata assigns to this node.
    var assignedReplicaCount: Int { metadata?.replicaCount(on: node) ?? 0 }
}
