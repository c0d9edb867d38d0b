internal import MartletController
internal import MartletDiagnosticReports
internal import MartletGroups
internal import MartletModel
internal import MartletSessions
internal import MartletStreams

/// What a report needs from one shard, copied on its thread.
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
    private(set) var keyShares: KeyShares?
    private(set) var hotSpots: HotSpots?
    private(set) var memoryGauges: [MemoryGauge] = []
    private(set) var isStorageFull = false
    private(set) var damagedGroupCount = 0

    /// Whether `query` has a section that each shard contributes to.
    static func isNeeded(for query: ReportQuery) -> Bool {
        [.host, .groups, .transactions, .conditions].contains(where: query.includes)
    }

    init(_ context: FrontContext, for query: ReportQuery) {
        let shard = context.shard
        if query.includes(.conditions), let image = shard.metadata {
            conditions = ShardConditions(context: context, image: image).all
            mirrors = MirrorInspection(shard, image)
            keyShares = KeyShares(shard, image)
            memoryGauges = MemoryConditions.gauges(of: context)
            hotSpots = HotSpots(context, image, for: query.tenant ?? .default)
        }
        isStorageFull = shard.isStorageFull
        if query.includes(.host) {
            damagedGroupCount = shard.damagedGroupCount
        }
        if query.includes(.groups) {
            replicas = shard.groupIDs.compactMap { group in
                shard.status(group).map {
                    Replica(
                        group: group,
                        shard: shard.id,
                        status: $0,
                        members: shard.members(group)
                    )
                }
            }
        }
        if query.includes(.transactions) {
            transactions = shard.groupIDs.compactMap { Self.longestIdle(in: $0, on: shard) }
        }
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
