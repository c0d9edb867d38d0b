public import MartletResources
internal import NIOHTTP1

/// Something whose deletion discards data or access; a nil tenant is the caller's own.
public enum Deletable: Sendable, Equatable {
    case node(String)
    case backup(String)
    case tenant(String)
    case keyspace(String, tenant: String?)
    case topic(String, tenant: String?)
    case user(String, tenant: String?)
    case cachePrefix(String, tenant: String?)
}

extension AdminClient {
    /// Returns the cluster's plan for a deletion, or nil if there is nothing to delete.
    public func plan(deleting target: Deletable) async throws(AdminError) -> LossPlan? {
        var query: [String: String?] = ["dry_run": "true"]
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
        guard let name = path.name else { return nil }
        do throws(AdminError) {
            let response: PlanResponse = try await call(
                AdminRequest(.DELETE, path.collection, name, query: query)
            )
            return response.plan
        } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
    }
}
