internal import MartletBytes
public import MartletController
public import MartletSessions

/// The parts of the metadata that no count keeps small, and whose limits therefore follow `--memory`.
public enum MetadataMemory: CaseIterable, Sendable {
    case topicSettings, groupSettings, acls

    var resource: MetadataResource {
        switch self {
        case .topicSettings: .settingBytes
        case .groupSettings: .groupSettingBytes
        case .acls: .aclBytes
        }
    }

    private var use: MemoryUse {
        switch self {
        case .topicSettings: .topicSettings
        case .groupSettings: .groupSettings
        case .acls: .acls
        }
    }

    /// Every member holds the metadata, so the smallest decides: 1/16 of its memory, or 1/32.
    func limitBytes(in image: MetadataImage) -> Int {
        // A node registers room for one replica per 32 KiB.
        let capacity = image.nodes.compactMap(\.replicaCapacity).reduce(Int(Int32.max), min)
        return capacity * (self == .topicSettings ? 2 << 10 : 1 << 10)
    }

    /// The part of the limit that several tenants divide, including the admins' reserve.
    func sharedBytes(in image: MetadataImage) -> Int {
        let bytesMax = self == .acls ? AdminLimits.allACLBytesMax : AdminLimits.allSettingBytesMax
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
            return (tally.used, { [tally] in tally.held(by: .tenant($0.id)) })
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

extension [ACLBinding] {
    var textBytes: Int { sum { $0.name.count + $0.principal.utf8.count + $0.host.utf8.count } }
}
