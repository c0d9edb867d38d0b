internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Keeps one request within the memory for the cluster's metadata, and its tenant's share of the metadata.
///
/// A tenth of each resource is reserved for cluster admins. Of the rest, a tenant may hold no more than
/// it leaves free. Only proposals are checked, so stored data opens and restores whatever its size.
final class MetadataShares {
    private typealias Usage = (own: Int, total: Int, limit: Int)

    private let plane: ControlPlane
    private let node: NodeID
    private let pool: MemoryPool
    private var image: MetadataImage
    private let tenant: TenantRecord
    private var usages: [MetadataResource: Usage] = [:]
    private var reserved: [MetadataResource: Int] = [:]

    /// False for cluster admins and in a cluster with one tenant, which only `MetadataMemory` limits.
    private let hasShare: Bool

    /// Nil for restores.
    init?(of authority: CallAuthority, on shard: Shard) {
        let identity = authority.identity
        guard !identity.has(.unmetered), let image = shard.metadata,
            let tenant = image.tenancy[identity.tenant]
        else { return nil }
        hasShare = !authority.isClusterAdmin && !identity.isDelegate && image.tenancy.dividesBudgets
        (plane, node, pool) = (shard.controlPlane, shard.node, shard.pools.state)
        self.image = image
        self.tenant = tenant
    }

    /// Counts what the record adds as pending until ``release()``, or throws if it does not fit.
    ///
    /// - Returns: The items that must be purged from the trash before the record is proposed.
    func reserve(for record: ClusterRecord, in room: TrashRoom) throws -> [TrashItem] {
        let items = room.items(toPurgeFor: record) { image in
            (self.image, usages) = (image, [:])
            defer { (self.image, usages) = (room.image, [:]) }
            do {
                _ = try checkedGrowth(by: record)
                return true
            } catch {
                // A request that only has to wait is no reason to purge anything.
                return OperationError(thrown: error).kafka.code == .throttlingQuotaExceeded
            }
        }
        if !items.isEmpty { (image, usages) = (room.image.purging(items[...]), [:]) }
        let growth = try checkedGrowth(by: record)
        reserved.merge(growth, uniquingKeysWith: +)
        plane.pendingGrowth[tenant.id, default: [:]].merge(growth, uniquingKeysWith: +)
        return items
    }

    private func checkedGrowth(by record: ClusterRecord) throws -> [MetadataResource: Int] {
        var growth = self.growth(by: record).filter { $0.value > 0 }
        if !isGuaranteed(record) { try checkPool(hasRoomFor: growth) }
        if hasShare {
            growth[.changes] = 1
            for resource in isGuaranteed(record) ? [.changes] : MetadataResource.allCases {
                if let amount = growth[resource] { try check(amount, of: resource) }
            }
        } else {
            growth = growth.filter { MetadataMemory.allCases.map(\.resource).contains($0.key) }
            for memory in MetadataMemory.allCases {
                if let amount = growth[memory.resource] { try check(amount, fitsIn: memory) }
            }
        }
        return growth
    }

    func release() {
        let rest = (plane.pendingGrowth[tenant.id] ?? [:]).merging(reserved, uniquingKeysWith: -)
        plane.pendingGrowth[tenant.id] = rest.values.contains { $0 > 0 } ? rest : nil
        reserved = [:]
    }

    private func isGuaranteed(_ record: ClusterRecord) -> Bool {
        guard case .tenancyChanged(.accessChanged(tenant.id, let change)) = record else {
            return false
        }
        return tenant.access.guarantees(change)
    }

    /// Revocations and logouts are exempt, and so is anything while replicas and metadata take little.
    private func checkPool(hasRoomFor growth: [MetadataResource: Int]) throws {
        let replicas = (growth[.replicas] ?? 0) / max(1, image.members.count)
        let kinds: [MetadataResource] = [.settingBytes, .groupSettingBytes, .aclBytes, .userBytes]
        let bytes = replicas * MemoryPools.replicaBytes + kinds.sum { growth[$0] ?? 0 }
        // What would not fit an empty node either gets the error of its own limit.
        guard min(bytes, pool.limitBytes / 2) > max(0, pool.limitBytes - pool.usedBytes),
            MetadataMemory.stateBytes(in: image, on: node) + bytes > pool.limitBytes / 8
        else { return }
        throw OperationError(
            .exhausted,
            "the node's memory for keys, replicas, groups and metadata is full; delete some, or "
                + "raise its --memory"
        )
    }

    private func check(_ amount: Int, fitsIn memory: MetadataMemory) throws {
        let (resource, limit) = (memory.resource, memory.limitBytes(in: image))
        let usage = usages[resource] ?? self.usage(of: resource)
        usages[resource] = usage
        let pending = plane.pendingGrowth.values.sum { $0[resource] ?? 0 }
        guard usage.total + pending + amount > limit else { return }
        throw OperationError(
            .exhausted,
            "the cluster's smallest node has memory for \(limit) \(resource.rawValue); delete some, "
                + "or raise its --memory"
        )
    }

    private func check(_ amount: Int, of resource: MetadataResource) throws {
        let usage = usages[resource] ?? self.usage(of: resource)
        usages[resource] = usage
        let pending = plane.pendingGrowth[tenant.id]?[resource] ?? 0
        guard resource != .changes else {
            if pending >= usage.limit { throw OperationError.throttled }
            return
        }
        let limit = usage.limit - usage.limit / 10
        let used = usage.total + plane.pendingGrowth.values.sum { $0[resource] ?? 0 }
        let holder: BudgetHolder = hasQuota(for: resource) ? .soleTenant : .tenant(tenant.id)
        guard amount <= holder.available(limit: limit, used: used, held: usage.own + pending) else {
            throw OperationError(
                .exhausted,
                "the tenant would exceed its share of the cluster's \(resource.rawValue) (it has "
                    + "\(usage.own + pending)); delete some, or let a cluster admin make the change"
            )
        }
        // Other nodes do not see these proposals, so each node may take only its part of the room.
        if pending > 0, pending + amount > (limit - usage.total) / (image.members.count + 1) {
            throw OperationError.throttled
        }
    }

    /// A quota, which the controller enforces, is a share that an admin has chosen.
    private func hasQuota(for resource: MetadataResource) -> Bool {
        switch resource {
        case .topics, .partitions: tenant.quotas[.partitions] != nil
        case .keyspaces: tenant.quotas[.keyspaces] != nil
        case .replicas: hasQuota(for: .partitions) && hasQuota(for: .keyspaces)
        default: false
        }
    }

    private func growth(by record: ClusterRecord) -> [MetadataResource: Int] {
        switch record {
        case .userChanged(let change):
            let old = image.users[change.name]
            let isNew = old == nil && !change.credentials.isEmpty
            return [.users: isNew ? 1 : 0, .userBytes: change.growth(of: old)]
        case .tenancyChanged(let change): return growth(by: change)
        case .groupConfigured(let config, let removed):
            let old = image.settings(ofGroup: config.group)
            let bytes = old.growth(setting: config.settings, removing: removed)
            return old.isEmpty && !config.settings.isEmpty
                ? [.groupConfigs: 1, .groupSettingBytes: config.group.count + bytes]
                : [.groupSettingBytes: bytes]
        case .keyspaceCreated, .placedKeyspaceCreated:
            return [.keyspaces: 1, .replicas: min(image.members.count, 5)]
        case .topicCreated(let topic):
            // The controller has the better error for these.
            guard image.topic(named: topic.name) == nil,
                topic.partitionCount <= Controller.partitionsOfTopicMax,
                topic.replicationFactor <= image.members.count
            else { return [:] }
            return [
                .topics: 1, .partitions: topic.partitionCount,
                .replicas: topic.partitionCount * topic.replicationFactor,
                .settingBytes: topic.settings.hasLongValue ? topic.settings.textBytes : 0,
            ]
        case .partitionsAdded(let name, let count, _):
            guard let old = image.topic(named: name)?.partitions,
                count <= Controller.partitionsOfTopicMax
            else { return [:] }
            let added = count - old.count
            return [.partitions: added, .replicas: added * (old.first?.replicas.count ?? 1)]
        case .topicConfigured(let name, let settings, let removed):
            guard let topic = image.topic(named: name) else { return [:] }
            let bytes = topic.settings.growth(setting: settings, removing: removed)
            let factor = settings.last { $0.name == PlacementPolicy.replicasSetting }.flatMap {
                Int($0.value)
            }
            let replicas = Int(Int32(clamping: factor ?? 0)) * topic.partitions.count
            return [
                .settingBytes: settings.hasLongValue ? bytes : 0,
                .replicas: replicas - topic.totals.replicas,
            ]
        default: return [:]
        }
    }

    private func growth(by change: TenancyChange) -> [MetadataResource: Int] {
        func record(_ id: TenantID) -> TenantRecord { image.tenancy[id] ?? tenant }
        switch change {
        case .aclsCreated(let id, let acls):
            let new = record(id).missing(among: acls)
            return [.acls: new.count, .aclBytes: new.textBytes]
        case .quotasSet(let id, let user?, let quotas, _):
            let isKnown = record(id).userQuotas.contains { ExactName($0.user) == ExactName(user) }
            return isKnown || quotas.isEmpty
                ? [:] : [.userQuotas: 1, .userBytes: UserFootprint.ofQuotas(user: user)]
        case .clientQuotasSet(let id, let entry, _):
            return record(id)[client: entry.entity] != nil || entry.quotas.isEmpty
                ? [:] : [.userQuotas: 1, .userBytes: UserFootprint.ofQuotas(entry.entity)]
        case .accessChanged(let id, let change): return record(id).access.growth(by: change)
        case .tenantCreated(_, let admins, _, _):
            return [.userBytes: UserFootprint.of(names: admins)]
        case .tenantUpdated(let name, let admins?, _):
            let old = image.tenancy[name: name]?.admins ?? []
            return [.userBytes: UserFootprint.of(names: admins) - UserFootprint.of(names: old)]
        default: return [:]
        }
    }

    private func usage(of resource: MetadataResource) -> Usage {
        func ofTenants(_ limit: Int, _ amount: (TenantRecord) -> Int) -> Usage {
            (amount(tenant), image.tenancy.tenants.sum(amount), limit)
        }
        func ofMemory(_ memory: MetadataMemory) -> Usage {
            let bytes = memory.usage(in: image)
            return (bytes.of(tenant), bytes.total, memory.sharedBytes(in: image))
        }
        let (topics, keyspaces) = (image.topicTotals[tenant], image.keyspaceTotals[tenant])
        switch resource {
        case .changes: return (0, 0, AdminLimits.itemsMax)
        case .users:
            return (image.users(of: tenant).count, image.users.users.count, Controller.usersMax)
        case .acls: return ofTenants(ControllerLimits.aclsMax) { $0.acls.count }
        case .aclBytes: return ofMemory(.acls)
        case .userQuotas:
            return ofTenants(AdminLimits.allUserQuotasMax) {
                $0.userQuotas.count + $0.clientQuotas.count
            }
        case .topics: return (topics.count, image.topics.count, Controller.topicsMax)
        case .partitions: return (topics.partitions, image.partitionCount, Controller.partitionsMax)
        case .keyspaces: return (keyspaces.count, image.keyspaces.count, Controller.keyspacesMax)
        case .groupConfigs:
            let own = image.groupConfigs.count { tenant.id.localID(of: $0.group) != nil }
            return (own, image.groupConfigs.count, GroupConfig.countMax)
        case .settingBytes: return ofMemory(.topicSettings)
        case .groupSettingBytes: return ofMemory(.groupSettings)
        case .userBytes: return ofMemory(.users)
        case .revocationBytes: return ofMemory(.revocations)
        case .logoutBytes: return ofMemory(.logouts)
        case .replicas:
            let unlimited = Int(Int32.max)
            let unplaced = keyspaces.unplacedCount * image.members.count
            return (
                topics.replicas + keyspaces.replicas + unplaced,
                image.members.sum { image.replicaCount(on: $0.id) },
                image.members.sum {
                    min(unlimited, image.node($0.id)?.replicaCapacity ?? unlimited)
                }
            )
        }
    }
}

extension Sequence {
    func sum(_ amount: (Element) -> Int) -> Int { reduce(0) { $0 + amount($1) } }
}

extension [TopicSetting] {
    fileprivate var hasLongValue: Bool {
        contains { $0.value.utf8.count > AdminLimits.shortSettingBytesMax }
    }

    /// The bytes that these settings gain by a change.
    fileprivate func growth(setting new: [TopicSetting], removing removed: [String]) -> Int {
        let names = removed + new.map(\.name)
        let replaced: [TopicSetting] = filter { names.contains($0.name) }
        return new.textBytes - replaced.textBytes
    }
}
