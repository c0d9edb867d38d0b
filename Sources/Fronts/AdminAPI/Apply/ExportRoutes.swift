internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources

/// The current state as a manifest, read in the same way as `apply` reads it.
enum ExportRoutes {
    static func add(to table: inout RouteTable, cache: (any CachePrefixService)?) {
        table.addRead("export", query: ["tenant"]) { request, caller in
            let summaries: [TenantSummary]
            if let name = request["tenant"] {
                summaries = [try await caller.client.perform(DescribeTenantRequest(name: name))]
            } else {
                summaries = try await caller.client.perform(ListTenantsRequest())
            }
            var tenants: [TenantResource] = []
            for summary in summaries {
                tenants.append(try await export(summary.name, for: caller, cache))
            }
            let image = await caller.node.metadata() ?? caller.metadata
            var omitted: [String] = []
            if caller.permissions.isClusterAdmin {
                omitted = image.clusterSettings.replaceableNames.map { "cluster setting \($0)" }
            }
            for tenant in summaries.compactMap({ image.tenancy[name: $0.name] }) {
                omitted += omissions(of: tenant, in: image).map { "tenant \(tenant.name): \($0)" }
            }
            return ExportResponse(tenants: tenants, omitted: omitted)
        }
    }

    /// What the tenant has in the cluster's metadata, and a manifest cannot express.
    private static func omissions(of tenant: TenantRecord, in image: MetadataImage) -> [String] {
        var all = tenant.isSuspended ? ["its suspension"] : []
        all += tenant.access.groups.map { "the members of user group \($0.name.text)" }
        if tenant.access.revocations.contains(where: { $0.user == nil && !$0.isDeletion }) {
            all.append("its revoked credentials")
        }
        all += tenant.clientQuotas.map { "the quota of \($0.entity)" }
        all += image.groupConfigs.compactMap { tenant.id.localID(of: $0.group) }
            .map { "the settings of group or queue \($0.text)" }
        for topic in image.topics(of: tenant)
        where topic.setting(PartitionImporter.sourceSetting)?.isEmpty == false {
            all.append("the mirror or restore into topic \(TenantName.localName(of: topic.name))")
        }
        return all
    }

    private static func export(
        _ name: String,
        for caller: Caller,
        _ cache: (any CachePrefixService)?
    ) async throws -> TenantResource {
        let image = await caller.node.metadata() ?? caller.metadata
        let incomplete = APIError(
            .conflict,
            "cannot export all of tenant \(name): its ACLs hide a topic or keyspace from this "
                + "caller, or it has just changed; retry as an admin whom no deny rule restricts"
        )
        guard let record = image.tenancy[name: name] else { throw incomplete }
        let topics = image.topics(of: record).filter { !SystemTopic.isReserved($0.name) }
            .map { TenantName.localName(of: $0.name) }
        let keyspaces = image.keyspaces(of: record).map { TenantName.localName(of: $0.name) }
            .filter { !KeyspaceName.isSystem($0) }
        var all = TenantResource(name: name)
        (all.users, all.keyspaces, all.acls) = ([], [], [])
        all.topics = topics.map { TopicResource(name: $0, settings: [:]) }
        if cache != nil { all.cachePrefixes = [] }
        // Pruning by an incomplete export would delete the rest.
        guard
            let state = try await ManagedTenant(name, for: caller, cache: cache).state(
                managedBy: all
            ),
            Set(topics) == Set(state.resources.topics?.map(\.name) ?? []),
            Set(keyspaces) == Set(state.resources.keyspaces?.map(\.name) ?? [])
        else { throw incomplete }
        var tenant = state.resources
        tenant.name = name
        tenant.topics = tenant.topics?.map { portable($0, tenantRegions: state.regions) }
        for index in keyspaces.indices {
            tenant.keyspaces?[index].omitRegions(inheritedFrom: state.regions)
        }
        let prefixes = (tenant.cachePrefixes ?? []).map { stored in
            var prefix = stored
            prefix.omitRegions(inheritedFrom: state.regions)
            if !prefix.mode.hasKeyspace { prefix.keyspace = nil }
            return prefix
        }.filter { !$0.isDefault }
        tenant.cachePrefixes = prefixes.isEmpty ? nil : prefixes
        return tenant
    }

    /// The topic without what it gets from its tenant, from the cluster's size or from a mirror.
    private static func portable(_ stored: TopicResource, tenantRegions: [String]) -> TopicResource
    {
        var topic = stored
        topic.omitRegions(inheritedFrom: tenantRegions)
        topic.settings?[PartitionImporter.sourceSetting] = nil
        let factor = topic.settings?.removeValue(forKey: TopicResource.replicasSetting)
        if factor == PlacementPolicy.automaticReplicas { topic.replicas = nil }
        return topic
    }
}
