internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// What a report needs from one shard, copied on its thread in steps.
struct ShardInspection: Sendable {
    struct Replica: Sendable {
        let group: GroupID
        let shard: ShardID
        let status: GroupStatus
        let members: GroupMembers?
    }

    struct Transaction: Sendable {
        let group: GroupID
        let open: OpenTransaction
        let idleMilliseconds: Int64
    }

    private(set) var replicas: [Replica] = []

    /// For each partition led here that has open transactions, the one that has been idle longest.
    private(set) var transactions: [Transaction] = []
    private(set) var conditions: [Condition] = []
    private(set) var mirrors: MirrorInspection?
    private(set) var keyShares = KeyShares()
    private(set) var hotSpots: HotSpots?
    private(set) var memoryGauges: [MemoryGauge] = []
    private(set) var isStorageFull = false
    private(set) var damagedGroupCount = 0

    /// The keyspaces that are mirrors or have a condition.
    private var notableKeyspaces: [KeyspaceRecord] = []
    private var haltedGroups: [GroupID] = []
    private var nextPosition = 0

    /// Whether `query` has a section that each shard contributes to.
    static func isNeeded(for query: ReportQuery) -> Bool {
        [.host, .groups, .transactions, .conditions].contains(where: query.includes)
    }

    /// Inspects a bounded number of replicas, and returns whether the inspection is complete.
    mutating func advance(_ context: FrontContext, for query: ReportQuery) -> Bool {
        let (shard, table) = (context.shard, context.shard.engine.replicas)
        let end = min(table.positionCount, nextPosition + DiagnosticsLimits.groupsPerStep)
        let step = (nextPosition..<end).compactMap { table[position: $0] }
        let groups = step.map(\.id)
        nextPosition = end
        if query.includes(.host) { damagedGroupCount += step.count(where: \.needsRepair) }
        if query.includes(.groups) {
            replicas += step.map {
                Replica(
                    group: $0.id,
                    shard: shard.id,
                    status: $0.status,
                    members: shard.members($0.id)
                )
            }
        }
        if query.includes(.transactions) {
            transactions += groups.compactMap { Self.longestIdle(in: $0, on: shard) }
        }
        if query.includes(.conditions), let image = shard.metadata {
            let checks = ShardConditions(context: context, image: image)
            haltedGroups += groups.filter(shard.isHalted)
            keyShares.addKeys(of: groups, shard, image)
            notableKeyspaces += groups.filter { group in
                shard.keyspace(group).map { $0.keyspace.isMirror || checks.hasCondition($0) }
                    ?? false
            }.compactMap(image.keyspace(of:))
        }
        guard end == table.positionCount else { return false }
        finish(context, for: query)
        return true
    }

    private mutating func finish(_ context: FrontContext, for query: ReportQuery) {
        let shard = context.shard
        if query.includes(.conditions), let image = shard.metadata {
            let keyspaces = notableKeyspaces.filter { !$0.isDeleted }.sorted { $0.name < $1.name }
            conditions = ShardConditions(context: context, image: image).all(
                keyspaces: keyspaces,
                halted: haltedGroups
            )
            mirrors = MirrorInspection(shard, image, keyspaces: keyspaces)
            keyShares.addViews(shard, image)
            hotSpots = HotSpots(context, image, for: query.tenant ?? .default)
        }
        if query.includes(.host) || query.includes(.conditions) {
            memoryGauges = MemoryConditions.gauges(of: context)
        }
        isStorageFull = shard.isStorageFull
    }

    /// Idle time is measured by the group's clock, because producers choose their records' timestamps.
    private static func longestIdle(in group: GroupID, on shard: Shard) -> Transaction? {
        guard shard.servingTerm(group) != nil, let partition = shard.partition(group) else {
            return nil
        }
        let now = shard.groupTime(group)
        return partition.openTransactions.map { open in
            let lastUsed = partition.producer(open.producerID)?.lastUsed ?? now
            let idle = max(0, now.number - lastUsed.number)
            return Transaction(group: group, open: open, idleMilliseconds: idle)
        }.max { $0.idleMilliseconds < $1.idleMilliseconds }
    }
}
