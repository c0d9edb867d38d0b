public import MartletController
internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// The parts of the metadata that no count keeps small, and whose limits therefore follow `--memory`.
public enum MetadataMemory: CaseIterable, Sendable {
    case topicSettings, groupSettings, acls, users

    /// They have budgets of their own, so that nothing else can keep a credential from being revoked.
    case revocations, logouts

    var resource: MetadataResource {
        switch self {
        case .topicSettings: .settingBytes
        case .groupSettings: .groupSettingBytes
        case .acls: .aclBytes
        case .users: .userBytes
        case .revocations: .revocationBytes
        case .logouts: .logoutBytes
        }
    }

    private var use: MemoryUse {
        switch self {
        case .topicSettings: .topicSettings
        case .groupSettings: .groupSettings
        case .acls: .acls
        case .users: .users
        case .revocations: .revocations
        case .logouts: .logouts
        }
    }

    /// The part of a node's memory, as its divisor.
    private var divisor: Int {
        switch self {
        case .topicSettings: 16
        case .groupSettings, .acls, .users: 32
        case .revocations, .logouts: 128
        }
    }

    /// What the metadata, and the replicas that it assigns to a node, take of that node's pool for state.
    public static func stateBytes(in image: MetadataImage, on node: NodeID) -> Int {
        image.replicaCount(on: node) * MemoryPools.replicaBytes
            + allCases.sum { $0.usage(in: image).total }
    }

    /// Every member holds the metadata, so the smallest decides.
    func limitBytes(in image: MetadataImage) -> Int { image.smallestMemoryBytes / divisor }

    /// The part of the limit that several tenants divide, including the admins' reserve.
    func sharedBytes(in image: MetadataImage) -> Int {
        let bytesMax =
            switch self {
            case .topicSettings, .groupSettings: AdminLimits.allSettingBytesMax
            case .acls: AdminLimits.allACLBytesMax
            case .users, .revocations, .logouts: Int.max
            }
        return min(bytesMax, limitBytes(in: image))
    }

    func usage(in image: MetadataImage) -> (total: Int, of: @Sendable (TenantRecord) -> Int) {
        switch self {
        case .topicSettings:
            return (image.topicTotals.all.settingBytes, { image.topicTotals[$0].settingBytes })
        case .acls: return (image.tenancy.tenants.sum { $0.acls.textBytes }, { $0.acls.textBytes })
        case .groupSettings:
            var tally = BudgetTally(limit: 0)
            for config in image.groupConfigs {
                let bytes = config.group.count + config.settings.textBytes
                tally.add(bytes, for: .tenant(TenantID(owning: config.group)))
            }
            return tally.usage
        case .users:
            var tally = BudgetTally(limit: 0)
            for tenant in image.tenancy.tenants {
                tally.add(tenant.userBytes, for: .tenant(tenant.id))
            }
            for user in image.users.users {
                let tenant = image.identity(ofLogin: user.name)?.tenant ?? .default
                tally.add(user.memoryBytes, for: .tenant(tenant))
            }
            return tally.usage
        case .revocations, .logouts:
            let bytes = { @Sendable (tenant: TenantRecord) in
                tenant.access.revocationBytes(ofLogouts: self == .logouts)
            }
            return (image.tenancy.tenants.sum(bytes), bytes)
        }
    }

    public func gauge(in image: MetadataImage) -> MemoryGauge {
        let (usage, shared) = (usage(in: image), sharedBytes(in: image))
        let limit = image.tenancy.dividesBudgets ? shared - shared / 10 : limitBytes(in: image)
        return MemoryGauge(use, limitBytes: limit) { id in
            guard let id else { return usage.total }
            return image.tenancy[id].map(usage.of) ?? 0
        }
    }
}

extension BudgetTally {
    fileprivate var usage: (total: Int, of: @Sendable (TenantRecord) -> Int) {
        (used, { held(by: .tenant($0.id)) })
    }
}

extension [ACLBinding] {
    var textBytes: Int { sum { $0.name.count + $0.principal.utf8.count + $0.host.utf8.count } }
}

extension MetadataImage {
    /// The least `--memory` of any member.
    public var smallestMemoryBytes: Int {
        // A node registers room for one replica per 32 KiB.
        nodes.lazy.compactMap(\.replicaCapacity).reduce(Int(Int32.max), min) * (32 << 10)
    }
}
