internal import MartletController
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources

extension Caller {
    /// The prefixes of the tenants that the caller administers, if one of the texts needs them.
    func prefixNames(for texts: [String]) async -> PrefixNames {
        var names = PrefixNames()
        guard texts.contains(where: PrefixNames.isNeeded), permissions.isTenantAdmin else {
            return names
        }
        for tenant in metadata.tenancy.tenants
        where tenant.id == identity.tenant || permissions.isClusterAdmin {
            let partitions = metadata.keyspaces(of: tenant, includingDeleted: true).compactMap(
                \.partition
            )
            let titles = Set(partitions.map { DurablePartition.title(ofPrefix: $0.prefixID) })
            guard titles.contains(where: { title in texts.contains { $0.contains(title) } }) else {
                continue
            }
            let peer = SessionPeer(host: host, isLoopback: false)
            let client = node.client(as: .maintenance(in: tenant.id), from: peer)
            if let api = try? await client.keyspace() { await names.read(from: api) }
        }
        return names
    }
}
