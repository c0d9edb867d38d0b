internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Listing, creating and dropping keyspaces.
enum KeyspaceRoutes {
    /// What a list leaves out unless it is asked for.
    private enum Hidden: String, CaseIterable { case partitions }

    private struct Row: Codable {
        let name: String
        let revision: Int64
        let bytes: Int64?
        let quotaBytes: Int64?
        let memoryBytes: Int64?
        let alarms: [String]?
        let leader: String?
        let nodes: [String]
        let replicas: Int64?
        let regions: [String]?
        let leaderRegion: String?

        init(_ keyspace: KeyspaceSummary) {
            (name, revision, bytes) = (keyspace.name, keyspace.revision, keyspace.knownBytes)
            (quotaBytes, alarms) = (keyspace.knownQuotaBytes, keyspace.knownAlarms)
            memoryBytes = keyspace.knownMemoryBytes
            leader = keyspace.leader == 0 ? nil : keyspace.leader.hex
            nodes = keyspace.replicas.map(\.hex)
            replicas = keyspace.policy.flatMap { $0.replicas == 0 ? nil : $0.replicas }
            regions = keyspace.policy?.regions
            leaderRegion = keyspace.policy?.leaderRegion.nonEmpty
        }
    }

    static func add(to table: inout RouteTable) {
        table.addRead("keyspaces", query: PageRequest.parameters + ["include"]) { request, caller in
            let paging = try PageRequest(request)
            let showsPartitions = try request.choice("include") == Hidden.partitions
            let all = try await caller.client.perform(ListKeyspacesRequest())
                .filter { showsPartitions || $0.record.partition == nil }
            let (keyspaces, page) = paging.select(all, by: \.name)
            return try await page.with(caller.node.summaries(of: keyspaces).map(Row.init))
        }
        table.addChanges(of: KeyspaceResource.self)
    }
}

extension KeyspaceResource: ServedResource {
    func create(with client: NodeClient, as caller: Caller) async throws {
        try validatePolicy()
        try await client.perform(CreateKeyspace(name, policy: policy))
    }

    static func deletion(of name: String) -> DropKeyspaceRequest { DropKeyspaceRequest(name: name) }

    static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan {
        let listed = try await caller.client.perform(ListKeyspacesRequest()).map(\.name)
        return try await .dropping(keyspace: name, caller.recoverability(), among: listed)
    }

    static func isRisky(deleting name: String) -> Bool {
        KeyspaceName.isSystem(TenantName.localName(of: name))
    }
}
