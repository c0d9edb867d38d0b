internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletHost
internal import MartletModel

/// The state of the groups that one tenant uses; other tenants affect neither the result nor the work.
struct TenantReplication: Sendable {
    private let tenant: String
    private var leaderless: Set<String> = []
    private var underReplicated: Set<String> = []

    /// Call it on the home shard.
    init(of tenant: TenantRecord, _ shard: Shard, _ image: MetadataImage) {
        self.tenant = tenant.name
        let (down, everywhere) = (shard.downMembers, image.controlVoters)
        func add(_ id: GroupID, _ placed: ReplicatedGroup?, as name: String) {
            let voters = placed?.establishedReplicas ?? everywhere
            let inSync = placed.map { shard.inSyncReplicas(of: $0) } ?? voters
            if shard.leader(of: id) == nil || 2 * voters.count(where: down.contains) >= voters.count
            {
                leaderless.insert(name)
            } else if inSync.count(where: { !down.contains($0) }) < voters.count {
                underReplicated.insert(name)
            }
        }
        let shared = "the cluster's own state"
        add(.control, nil, as: shared)
        for placed in image.coordinators { add(placed.group, placed, as: shared) }
        for keyspace in image.keyspaces(of: tenant) {
            let name = KeyspaceName.title(of: TenantName.localName(of: keyspace.name))
            add(keyspace.group, keyspace.placed, as: name)
        }
        for topic in image.topics(of: tenant) {
            let name = "topic \(TenantName.localName(of: topic.name))"
            for placed in topic.partitions { add(placed.group, placed, as: name) }
        }
    }

    var conditions: [Condition] {
        let kinds: [(Set<String>, Condition.Severity, String)] = [
            (leaderless, .critical, "leaderless"), (underReplicated, .warning, "under-replicated"),
        ]
        return kinds.compactMap { names, severity, state in
            guard !names.isEmpty else { return nil }
            let finding = "\(state): \(names.sorted().abridged(to: Format.namedMax))"
            return Condition(.replication, severity, finding, fix: "ask a cluster admin")
                .about(state, of: tenant)
        }
    }
}
