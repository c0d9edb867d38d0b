internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Keeps etcd's clients from changing the partitions and the rules of durable cache prefixes (docs/design/durable.md).
struct DurableGuard {
    static let partitionIsReadOnly = GRPCStatus(
        .failedPrecondition,
        "martlet: the keyspace is a partition of a durable cache prefix: use its keys through the cache"
    )
    private static let rulesAreReadOnly = GRPCStatus(
        .failedPrecondition,
        "martlet: the keyspace defines a durable cache prefix, which may be in the trash: change it with 'martlet cache prefix set PREFIX --mode MODE'"
    )

    let shard: Shard

    /// Only a restore or a mirror may change a partition's rows; `ImportHandler` recognizes the latter.
    func rejection(ofOpening call: Call) -> GRPCStatus? {
        guard call.group != .defaultKeyspace, !call.request.identity.has(.restore),
            call.method.isBarredFromPartitions || mayEvadeCacheRules(call),
            shard.metadata?.keyspace(of: call.group)?.partition != nil
        else { return nil }
        return Self.partitionIsReadOnly
    }

    /// Without required authentication, no ACL is checked on this port.
    private func mayEvadeCacheRules(_ call: Call) -> Bool {
        guard !call.caller.isChecked, let tenancy = shard.metadata?.tenancy, tenancy.version > 0,
            case .keyspace(let rights) = call.method.policy, rights.contains(.read)
        else { return false }
        return tenancy.defaultTenant.acls.contains { $0.type == .cacheKey && !$0.isAllowed }
    }

    /// Without its rule, a prefix would be volatile and lose the writes that follow.
    ///
    /// A mirror's target takes only the mirror's writes, and has the rules of its source.
    func rejection(ofProposing call: Call) -> GRPCStatus? {
        let rules = SystemKeyspaceName.cache.rawValue
        guard call.group != .defaultKeyspace, let image = shard.metadata,
            let name = image.keyspace(of: call.group)?.name, name.hasSuffix(rules),
            call.method.changesKeys, !call.request.identity.isJob, !call.request.identity.isService,
            shard.keyspace(call.group)?.keyspace.isMirror != true,
            let tenant = image.tenancy.owner(of: name),
            image.keyspaces(of: tenant, includingDeleted: true)
                .contains(where: { $0.partition != nil })
        else { return nil }
        return Self.rulesAreReadOnly
    }
}

extension EtcdMethod {
    /// Whether the method changes a keyspace or follows its history, which a durable partition does not allow.
    fileprivate var isBarredFromPartitions: Bool {
        guard case .keyspace(let rights) = policy else { return false }
        switch self {
        case .txn, .compact, .watch, .readHistory, .observe: return true
        case .importKeyspace: return false
        default: return rights.contains(.write) || changesUsers && self != .authStatus
        }
    }

    /// A client can import only into a keyspace without keys.
    fileprivate var changesKeys: Bool {
        guard case .keyspace(let rights) = policy, self != .importKeyspace else { return false }
        return self == .txn || rights.contains(.write)
    }
}
