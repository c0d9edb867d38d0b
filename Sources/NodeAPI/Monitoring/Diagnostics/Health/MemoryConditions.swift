internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Names the memory budgets, and the tenants' shares of them, that are full or nearly full.
enum MemoryConditions {
    private static let warningShare = 0.8
    private static let criticalShare = 0.95

    /// Call it on the shard's thread.
    static func gauges(of context: FrontContext) -> [MemoryGauge] {
        let shard = context.shard
        var gauges = context.memoryGauges.all
        if shard.id == .home {
            gauges.append(
                MemoryGauge(.partitionState, shard.partitions.resources.stateMemory.usage)
            )
            let limit = shard.engine.context.settings.heldLogBytesMax
            let bytes = shard.engine.logThrottle.held.byteCount
            gauges.append(MemoryGauge(.heldLog, limitBytes: limit) { $0 == nil ? bytes : 0 })
            if let memory = shard.keyspaces.memory {
                gauges.append(MemoryGauge(.pendingWrites, memory.pendingUsage))
            }
        }
        return gauges
    }

    /// The sum of each use, including the metadata's.
    static func uses(of gauges: [MemoryGauge], _ image: MetadataImage) -> [MemoryUseReport] {
        let all = gauges + MetadataMemory.allCases.map { $0.gauge(in: image) }
        return MemoryUse.allCases.map { use in
            let bytes = all.filter { $0.use == use }.reduce(0) { $0 + $1.heldBytes(nil) }
            return MemoryUseReport(subsystem: use.rawValue, bytes: bytes)
        }
    }

    /// Adds the metadata's budgets; of several gauges with one use, the fullest counts.
    static func all(of gauges: [MemoryGauge], _ image: MetadataImage) -> [Condition] {
        // No share is nearly full while three quarters of a budget are free.
        let filling = (gauges + MetadataMemory.allCases.map { $0.gauge(in: image) })
            .filter { $0.heldBytes(nil) > $0.limitBytes / 4 }
        var found: [Condition] = []
        for use in MemoryUse.allCases {
            let same = filling.filter { $0.use == use }
            if let whole = condition(of: same, for: nil) { found.append(whole) }
            guard !same.isEmpty, image.tenancy.dividesBudgets else { continue }
            found += image.tenancy.tenants.compactMap { condition(of: same, for: $0) }
        }
        return found
    }

    private static func condition(of gauges: [MemoryGauge], for tenant: TenantRecord?) -> Condition?
    {
        let shares = gauges.map { (gauge: $0, share: $0.usedShare(of: tenant?.id)) }
        guard let (gauge, share) = shares.max(by: { $0.share < $1.share }), share >= warningShare
        else { return nil }
        let (use, isFull) = (gauge.use, share >= criticalShare)
        // A tenant may not see the node's measurements.
        let budget =
            tenant == nil
            ? "their budget of \(Format.bytes(Double(gauge.limitBytes)))"
            : "the tenant's share of memory"
        let (effect, remedy) = use.advice
        return Condition(
            .memory,
            isFull && (use == .coordinator || use == .partitionState) ? .critical : .warning,
            "\(use.rawValue) \(isFull ? "fill" : "take most of") \(budget), beyond which \(effect)",
            fix: "\(remedy), or add memory; see docs/operations/memory.md"
        ).about(tenant == nil ? nil : use.rawValue, of: tenant?.name)
    }
}

extension MemoryGauge {
    /// The fraction that is used of a tenant's share, or for nil, of the whole budget.
    fileprivate func usedShare(of tenant: TenantID?) -> Double {
        let used = heldBytes(nil)
        guard let tenant else { return Double(used) / Double(max(1, limitBytes)) }
        let held = heldBytes(tenant)
        let room = BudgetHolder.tenant(tenant).available(limit: limitBytes, used: used, held: held)
        return Double(held) / Double(max(1, held + room))
    }
}

extension MemoryUse {
    fileprivate var advice: (effect: String, remedy: String) {
        let smaller = "send fewer or smaller requests at once"
        let readers = "stop the clients that do not read"
        return switch self {
        case .coordinator:
            ("new ones are rejected", "delete unused groups and reuse transactional IDs")
        case .partitionState:
            (
                "new ones are rejected",
                "reuse producers, delete unused share groups, shorten the retention of topics with aborts"
            )
        case .heldLog:
            ("writes are throttled", "fix what makes snapshots fail, or wait for the transfer")
        case .topicSettings:
            ("long values are rejected", "remove long settings and purge the trash")
        case .groupSettings: ("new ones are rejected", "remove the settings of unused groups")
        case .acls: ("new ones are rejected", "replace ACLs with fewer prefixed ones")
        case .users: ("new ones are rejected", "delete unused users, user groups and quotas")
        case .revocations, .logouts: ("new ones are rejected", "issue shorter-lived credentials")
        case .etcdRequests, .httpBuffers, .pendingWrites: ("large requests are rejected", smaller)
        case .etcdResponses: ("watches and ranges pause", readers)
        case .kafkaResponses: ("fetches return no records", readers)
        case .etcdCalls, .xdsStreams:
            ("new ones are rejected", "spread the clients over more nodes")
        case .kafkaBuffers: ("connections are closed", smaller)
        case .kafkaRequests, .cacheBuffers, .schemaParsing: ("requests wait", smaller)
        case .pendingBatches: ("producers wait", "spread the partitions over more nodes")
        }
    }
}
