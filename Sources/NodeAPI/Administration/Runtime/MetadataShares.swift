internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Keeps one request within its tenant's share of the cluster's metadata.
///
/// A tenth of each resource is reserved for cluster admins. Of the rest, a tenant may hold no more than
/// it leaves free. Only proposals are checked, so stored data opens and restores whatever its size.
final class MetadataShares {
    private typealias Usage = (own: Int, total: Int, limit: Int)

    private let plane: ControlPlane
    private let image: MetadataImage
    private let tenant: TenantRecord
    private var usages: [MetadataResource: Usage] = [:]
    private var reserved: [MetadataResource: Int] = [:]

    /// Nil if no share applies: to cluster admins and restores, and in a cluster with one tenant.
    init?(of authority: CallAuthority, on shard: Shard) {
        let identity = authority.identity
        guard !authority.isClusterAdmin, !identity.has(.unmetered), !identity.isDelegate,
            let image = shard.metadata, image.tenancy.tenants.count > 1,
            let tenant = image.tenancy[identity.tenant]
        else { return nil }
        plane = shard.controlPlane
        self.image = image
        self.tenant = tenant
    }

    /// Counts what the record adds as pending until ``release()``, or throws if it does not fit.
    func reserve(for record: ClusterRecord) throws {
        var growth = self.growth(by: record).filter { $0.value > 0 }
        growth[.changes] = 1
        for resource in MetadataResource.allCases {
            if let amount = growth[resource] { try check(amount, of: resource) }
        }
        reserved.merge(growth, uniquingKeysWith: +)
        plane.pendingGrowth[tenant.id, default: [:]].merge(growth, uniquingKeysWith: +)
    }

    func release() {
        let rest = (plane.pendingGrowth[tenant.id] ?? [:]).merging(reserved, uniquingKeysWith: -)
        plane.pendingGrowth[tenant.id] = rest.values.contains { $0 > 0 } ? rest : nil
        reserved = [:]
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
            return image.users[change.name] == nil && !change.credentials.isEmpty
                ? [.users: 1] : [:]
        case .tenancyChanged(.aclsCreated(_, let acls)):
            let new = tenant.missing(among: acls)
            return [.acls: new.count, .aclBytes: new.byteCount]
        case .tenancyChanged(.quotasSet(_, let user?, let quotas, _)):
            let isKnown = tenant.userQuotas.contains { ExactName($0.user) == ExactName(user) }
            return isKnown || quotas.isEmpty ? [:] : [.userQuotas: 1]
        case .tenancyChanged(.clientQuotasSet(_, let entry, _)):
            return tenant[client: entry.entity] != nil || entry.quotas.isEmpty
                ? [:] : [.userQuotas: 1]
        case .groupConfigured(let config, _):
            return image.settings(ofGroup: config.group).isEmpty && !config.settings.isEmpty
                ? [.groupConfigs: 1] : [:]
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
                .settingBytes: topic.settings.byteCount,
            ]
        case .partitionsAdded(let name, let count, _):
            guard let old = image.topic(named: name)?.partitions,
                count <= Controller.partitionsOfTopicMax
            else { return [:] }
            let added = count - old.count
            return [.partitions: added, .replicas: added * (old.first?.replicas.count ?? 1)]
        case .topicConfigured(let name, let settings, _):
            guard let topic = image.topic(named: name) else { return [:] }
            let replaced = topic.settings.filter { old in settings.contains { $0.name == old.name }
            }
            let factor = settings.last { $0.name == PlacementPolicy.replicasSetting }.flatMap {
                Int($0.value)
            }
            return [
                .settingBytes: settings.byteCount - replaced.byteCount,
                .replicas: (factor ?? 0) * topic.partitions.count - topic.replicaCount,
            ]
        default: return [:]
        }
    }

    private var ownTopics: [TopicRecord] { image.topics(of: tenant, includingDeleted: true) }
    private var ownKeyspaces: [KeyspaceRecord] {
        image.keyspaces(of: tenant, includingDeleted: true)
    }

    private func usage(of resource: MetadataResource) -> Usage {
        func ofTenants(_ limit: Int, _ amount: (TenantRecord) -> Int) -> Usage {
            (amount(tenant), image.tenancy.tenants.sum(amount), limit)
        }
        switch resource {
        case .changes: return (0, 0, AdminLimits.itemsMax)
        case .users:
            return (image.users(of: tenant).count, image.users.users.count, Controller.usersMax)
        case .acls: return ofTenants(ControllerLimits.aclsMax) { $0.acls.count }
        case .aclBytes: return ofTenants(AdminLimits.allACLBytesMax) { $0.acls.byteCount }
        case .userQuotas:
            return ofTenants(AdminLimits.allUserQuotasMax) {
                $0.userQuotas.count + $0.clientQuotas.count
            }
        case .topics: return (ownTopics.count, image.topics.count, Controller.topicsMax)
        case .partitions:
            let own = ownTopics.sum { $0.partitions.count }
            return (own, image.partitionCount, Controller.partitionsMax)
        case .keyspaces: return (ownKeyspaces.count, image.keyspaces.count, Controller.keyspacesMax)
        case .groupConfigs:
            let own = image.groupConfigs.count { tenant.id.localID(of: $0.group) != nil }
            return (own, image.groupConfigs.count, GroupConfig.countMax)
        case .settingBytes:
            let own = ownTopics.sum { $0.settings.byteCount }
            return (own, image.topics.sum { $0.settings.byteCount }, AdminLimits.allSettingBytesMax)
        case .replicas:
            let unlimited = Int(Int32.max)
            let keyspaces = ownKeyspaces.sum {
                $0.placed?.replicas.count ?? image.members.count
            }
            return (
                keyspaces + ownTopics.sum { $0.replicaCount },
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

extension TopicRecord {
    fileprivate var replicaCount: Int { partitions.sum { $0.replicas.count } }
}

extension [ACLBinding] {
    fileprivate var byteCount: Int {
        sum { $0.name.count + $0.principal.utf8.count + $0.host.utf8.count }
    }
}

extension [TopicSetting] {
    /// The replication factor is not stored among the settings.
    fileprivate var byteCount: Int {
        sum {
            $0.name == PlacementPolicy.replicasSetting
                ? 0 : $0.name.utf8.count + $0.value.utf8.count
        }
    }
}
