internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// What each tenant holds of a node's memory for keys; its puts fail long before that memory is full.
struct KeyShares: Sendable {
    private static let warningShare = 0.8
    private static let criticalShare = 0.95

    private var held: [TenantID: Int] = [:]

    /// Counts the keyspaces among a shard's `groups`.
    mutating func addKeys(of groups: [GroupID], _ shard: Shard, _ image: MetadataImage) {
        guard image.tenancy.dividesBudgets else { return }
        for group in groups {
            add(shard.keyspace(group)?.memoryByteCount ?? 0, of: group, image)
        }
    }

    /// On the home shard, counts the services' views.
    mutating func addViews(_ shard: Shard, _ image: MetadataImage) {
        guard image.tenancy.dividesBudgets, shard.id == .home else { return }
        for (group, load) in shard.controlPlane.loads.reported {
            add(load.viewBytes, of: group, image)
        }
    }

    private mutating func add(_ bytes: Int, of group: GroupID, _ image: MetadataImage) {
        guard bytes > 0, let record = image.keyspace(of: group),
            let tenant = image.tenancy.owner(of: record.name)
        else { return }
        held[tenant.id, default: 0] += bytes
    }

    static func conditions(
        of shards: [KeyShares],
        _ memory: KeyMemory?,
        _ tenancy: Tenancy
    ) -> [Condition] {
        guard let memory, tenancy.dividesBudgets else { return [] }
        let usage = memory.usage
        return tenancy.tenants.compactMap { tenant in
            let isLargest = tenant.id == usage.largest.tenant
            let counted = shards.reduce(0) { $0 + $1.held[tenant.id, default: 0] }
            let held = isLargest ? usage.largest.bytes : counted
            let room = tenancy.holder(of: tenant.id)
                .available(limit: memory.limitBytes, used: usage.bytes, held: held)
            let share = Double(held) / Double(max(1, held + room))
            // The host's verdict already warns of the largest.
            guard share >= (isLargest ? criticalShare : warningShare) else { return nil }
            let isFull = share >= criticalShare
            return Condition(
                .memory,
                isFull ? .critical : .warning,
                "keys \(isFull ? "fill" : "take most of") the tenant's share of a node's memory, "
                    + "beyond which puts are rejected",
                fix:
                    "run 'martlet keyspace compact NAME' after deleting keys, or have memory added; "
                    + "see docs/operations/memory.md"
            ).about("share", of: tenant.name)
        }
    }
}
