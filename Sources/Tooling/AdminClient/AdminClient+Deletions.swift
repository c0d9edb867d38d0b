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
        var query = query
        let path: (collection: String, name: String?)
        switch target {
        case .node(let id): path = ("nodes", id)
        case .backup(let id): path = ("backups", id)
        case .tenant(let name): path = ("tenants", name)
        case .keyspace(let name, let tenant):
            path = ("keyspaces", try await qualified(name, in: tenant))
        case .user(let name, let tenant): path = ("users", try await qualified(name, in: tenant))
        case .topic(let name, let tenant):
            path = ("topics", name)
            query["tenant"] = tenant
        case .cachePrefix(let prefix, let tenant):
            path = ("cache", "prefix")
            (query["prefix"], query["tenant"]) = (prefix, tenant)
        }
        return path.name.map { AdminRequest(.DELETE, path.collection, $0, query: query) }
    }
}
