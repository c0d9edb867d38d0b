internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// What becomes of the keys under no rule, in a tenant that has none for the empty prefix yet.
///
/// It depends only on replicated state, so all nodes agree. Once stored, that rule is never removed.
enum DefaultRule: Equatable {
    /// They are volatile until the cluster reaches `FeatureLevel.safeDefaults`.
    case awaitsUpgrade

    /// The tenant's first use of the cache stores this rule.
    case due(PrefixRule)

    /// A new rule would stand beside keys that should be brought back; the text says what to do.
    case withheld(String)

    /// Nil if the rule is stored; the image must not be older than the rules.
    init?(among rules: [PrefixRule], of tenant: TenantRecord, in image: MetadataImage) {
        guard !rules.contains(where: { $0.isAt("") }) else { return nil }
        guard image.level ?? .newest >= .safeDefaults else {
            self = .awaitsUpgrade
            return
        }
        let rulesName = tenant.qualify(SystemKeyspaceName.cache.rawValue)
        let partitionName = tenant.qualify(DurablePartition.ofDefault.keyspaceName)
        let (hasRules, hasPartition) = (
            image.keyspace(named: rulesName) != nil, image.keyspace(named: partitionName) != nil
        )
        let known = rules.compactMap(\.durable?.id) + [DurablePartition.ofDefault.prefixID]
        let hasOrphans = image.keyspaces(of: tenant).compactMap(\.partition)
            .contains { !known.contains($0.prefixID) }
        let trashed = image.trash.items(of: tenant).map(\.deletion.name)
        let isInTrash =
            rules.isEmpty && trashed.contains(rulesName)
            || !hasPartition && trashed.contains(partitionName)
        let otherwise = "or begin anew with: martlet cache prefix set '' --mode MODE"
        // The leftovers of an upgraded tenant must not stop the cache that it was using.
        if image.inheritsVolatileCache(tenant.id), !hasPartition, hasRules || !hasOrphans {
            self = .due(PrefixRule(prefix: "", mode: .volatile, keyspace: ""))
        } else if UnfinishedRestore(of: tenant.id, in: image)?.hasBegun == true {
            self = .withheld("a restore is unfinished: see 'martlet backup jobs'")
        } else if isInTrash {
            self = .withheld("the cache's prefixes are in the trash: restore them, \(otherwise)")
        } else if hasOrphans {
            self = .withheld(
                "durable keys have lost their prefix: restore it as 'martlet doctor' says, \(otherwise)"
            )
        } else {
            self = .due(.standard)
        }
    }

    var rule: PrefixRule? { if case .due(let rule) = self { rule } else { nil } }

    /// Stores the rule that is due, unless another has been stored since `snapshot`.
    ///
    /// The partition comes first and has a fixed name, so any node can finish what another has begun.
    static func store(
        _ rule: PrefixRule,
        after snapshot: ViewSnapshot<PrefixView>,
        of tenant: TenantRecord,
        in keyspace: SystemKeyspace
    ) async throws {
        let image = await keyspace.node.metadata()
        let peer = SessionPeer(host: "", isLoopback: false)
        for name in rule.durable?.partitions.map({ tenant.qualify($0.keyspaceName) }) ?? []
        where image?.keyspace(named: name) == nil {
            do {
                try await keyspace.node.client(as: .maintenance(in: .default), from: peer)
                    .perform(CreateKeyspace(name))
            } catch {
                guard error.failureReason == .alreadyExists else { throw error }
            }
        }
        let request = TxnRequest(
            compare: StoredRules.unchanged(since: snapshot),
            success: [try StoredRules.write(rule, to: PrefixRule.storedPrefix)]
        )
        _ = try await keyspace.write(as: .maintenance(in: tenant.id), from: "") {
            try await $0.call(request)
        }
    }
}
