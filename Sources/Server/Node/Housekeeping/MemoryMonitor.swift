internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings

/// Exports a node's memory budget as metrics, and warns when it rejects writes.
struct MemoryMonitor {
    /// Ten seconds.
    private static let ticksBetweenWarnings = 200

    private let budget: MemoryBudget
    private var tickCount = 0
    private var reportedRejections: UInt64 = 0

    init(_ budget: MemoryBudget) { self.budget = budget }

    /// Returns a warning about rejected writes, since etcd's clients show only "database space exceeded".
    mutating func tick(_ shard: Shard) -> LogRecord? {
        tickCount += 1
        guard tickCount % Self.ticksBetweenWarnings == 0,
            let count = shard.keyspaces.memory?.usage.rejectionCount, count > reportedRejections
        else { return nil }
        defer { reportedRejections = count }
        return LogRecord(
            .warn,
            "rejected writes because a node's memory for keys is full; run 'martlet doctor'",
            [.number("count", count - reportedRejections)]
        )
    }

    func writeMetrics(of shard: Shard, into page: inout Exposition) {
        page.write(.memoryLimit, UInt64(budget.limit.bytes))
        page.write(.memoryBudget) { samples in
            for (use, bytes) in budget.parts {
                samples.add(Exposition.labels([("use", use)]), UInt64(bytes))
            }
        }
        func write(_ metric: Metric, _ bytes: (MemoryPool) -> Int) {
            page.write(metric) { samples in
                for pool in shard.pools.all {
                    samples.add(
                        Exposition.labels([("pool", pool.name)]),
                        UInt64(clamping: bytes(pool))
                    )
                }
            }
        }
        write(.memoryPool, \.usedBytes)
        write(.memoryPoolLimit, \.limitBytes)
        page.write(.budgetDelays) { samples in
            for delay in BudgetDelay.allCases {
                samples.add(Exposition.labels([("budget", "\(delay)")]), delay.count)
            }
        }
        if let keys = shard.keyspaces.memory?.usage {
            page.write(.keyMemory, UInt64(keys.bytes))
            page.write(.keyMemoryRejections, keys.rejectionCount)
        }
        let states = shard.partitions.resources.stateMemory
        page.write(.partitionState, UInt64(states.usedBytes))
        page.write(.partitionStateRejections, states.rejectionCount)
        page.write(.replicas, UInt64(shard.assignedReplicaCount))
        page.write(.replicaCapacity, UInt64(budget.replicaCapacity))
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
            ("value_cache", valueCacheBytes), ("etcd_requests", etcdRequestBytes),
            ("etcd_responses", bufferBytes), ("kafka_buffers", bufferBytes),
            ("logs", allLogsBytes), ("partition_state", partitionStateBytes),
            ("coordinators", coordinatorBytes),
        ]
    }
}

extension Shard {
    /// The replicas that the cluster's metadata assigns to this node.
    var assignedReplicaCount: Int { metadata?.replicaCount(on: node) ?? 0 }
}
