public import MartletResources
internal import NIOHTTP1

/// The connections of a tenant's users; times are in milliseconds since the Unix epoch.
public struct UserConnections: Decodable, Sendable {
    public struct Item: Decodable, Sendable {
        public let node, user, `protocol`, host: String
        public let openedAt: Int64
        public let credentials: [String]
    }

    public let items: [Item]
    public let total: Int
    public let unreachableNodes: [String]
}

public struct RevokedCredential: Decodable, Sendable {
    public let id: String
    public let revokedAt: Int64
}

public struct UserGroupMembers: Decodable, Sendable {
    public let name: String
    public let members: [String]
}

// These need an admin of the tenant, which is the caller's own if it is nil.
extension AdminClient {
    public func connections(
        of user: String?,
        keyspace: String?,
        tenant: String?
    ) async throws(AdminError) -> UserConnections {
        let query = ["user": user, "keyspace": keyspace, "tenant": tenant]
        return try await call(AdminRequest(.GET, "connections", query: query))
    }

    public func closeConnections(
        of user: String,
        keyspace: String?,
        tenant: String?
    ) async throws(AdminError) -> UserConnections {
        let query = ["user": user, "keyspace": keyspace, "tenant": tenant]
        return try await call(AdminRequest(.DELETE, "connections", query: query))
    }

    /// `credential` has one of the keys `id`, `token` and `certificate`.
    public func revoke(
        _ credential: [String: String],
        tenant: String?
    ) async throws(AdminError) -> RevokedCredential {
        try await call(
            AdminRequest(.POST, "revocations", query: ["tenant": tenant]).with(credential)
        )
    }

    /// Checks the credential as `revoke` does, and changes nothing.
    public func planRevocation(
        of credential: [String: String],
        tenant: String?
    ) async throws(AdminError) -> LossPlan {
        let query = ["tenant": tenant, "dry_run": "true"]
        return try await plan(of: AdminRequest(.POST, "revocations", query: query).with(credential))
    }

    public func revocations(tenant: String?) async throws(AdminError) -> [RevokedCredential] {
        try await list("revocations", tenant: tenant, search: nil, mustExist: true)
    }

    public func userGroups(tenant: String?) async throws(AdminError) -> [UserGroupMembers] {
        try await list("user-groups", tenant: tenant, search: nil, mustExist: true)
    }

    public func setUserGroup(
        _ name: String,
        members: [String],
        tenant: String?,
        accepting risks: [String] = []
    ) async throws(AdminError) {
        let query = ["tenant": tenant, "accept": risks.queryValue]
        try await send(
            AdminRequest(.PUT, "user-groups", name, query: query).with(["members": members])
        )
    }

    /// Returns what replacing a group's members would do, or fails as that would.
    public func planUserGroup(
        _ name: String,
        members: [String],
        tenant: String?
    ) async throws(AdminError) -> LossPlan {
        let query = ["tenant": tenant, "dry_run": "true"]
        return try await plan(
            of: AdminRequest(.PUT, "user-groups", name, query: query).with(["members": members])
        )
    }
}
