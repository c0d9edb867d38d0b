public import MartletResources
internal import NIOHTTP1

extension AdminClient {
    /// Returns the cluster's plan for a deletion, or nil if there is nothing to delete.
    public func plan(deleting target: Deletable) async throws(AdminError) -> LossPlan? {
        guard let request = try await deletion(of: target, query: ["dry_run": "true"]) else {
            return nil
        }
        let response: PlanResponse? = try await sendIfFound(request)?.decode()
        return response?.plan
    }

    /// Deletes the target, unless that has a risk that is not accepted.
    ///
    /// It returns whether the target existed, which is false too if an attempt before a failover deleted it.
    @discardableResult
    public func delete(
        _ target: Deletable,
        accepting risks: [String] = []
    ) async throws(AdminError) -> Bool {
        guard var request = try await deletion(of: target, query: ["accept": risks.queryValue])
        else {
            return false
        }
        switch target {
        case .backup: request.isLong = true
        case .cachePrefix: (request.isLong, request.needsSafeDefaults) = (true, true)
        case .node, .tenant, .keyspace, .topic, .user: request.needsSafeDefaults = true
        }
        return try await sendIfFound(request) != nil
    }

    /// Nil if the target's tenant does not exist.
    private func deletion(
        of target: Deletable,
        query: [String: String?]
    ) async throws(AdminError) -> AdminRequest? {
        func request(
            _ type: any CollectedResource.Type,
            _ name: String,
            _ tenant: String?
        ) async throws(AdminError) -> AdminRequest? {
            var query = query
            if type.takesTenant { query["tenant"] = tenant }
            let name = type.takesTenant ? name : try await qualified(name, in: tenant)
            return name.map { AdminRequest(.DELETE, type.collection, $0, query: query) }
        }
        switch target {
        case .node(let id): return AdminRequest(.DELETE, "nodes", id, query: query)
        case .backup(let id): return AdminRequest(.DELETE, "backups", id, query: query)
        case .tenant(let name): return AdminRequest(.DELETE, "tenants", name, query: query)
        case .keyspace(let name, let tenant):
            return try await request(KeyspaceResource.self, name, tenant)
        case .user(let name, let tenant): return try await request(UserResource.self, name, tenant)
        case .topic(let name, let tenant):
            return try await request(TopicResource.self, name, tenant)
        case .cachePrefix(let prefix, let tenant):
            let query = query.merging(["prefix": prefix, "tenant": tenant]) { $1 }
            return AdminRequest(.DELETE, "cache", "prefix", query: query)
        }
    }
}
