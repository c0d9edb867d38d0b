public import MartletClientCore
public import MartletController
internal import MartletModel
internal import MartletNodeRuntime

/// One service's keyspace in every tenant (docs/design/services.md).
///
/// It checks no ACLs: the service does that first. The calls count towards the caller's quotas and usage.
public struct SystemKeyspace: Sendable {
    public let name: SystemKeyspaceName
    public let node: LocalNode

    public init(_ name: SystemKeyspaceName, on node: LocalNode) {
        self.name = name
        self.node = node
    }

    /// Runs `body` on the caller's keyspace, which is created if it does not exist.
    public func write<Value>(
        as identity: Identity,
        from host: String,
        _ body: (any KeyspaceAPI) async throws -> Value
    ) async throws -> Value {
        if await group(of: identity.tenant) == nil { try await create(for: identity.tenant) }
        return try await body(client(identity, host).keyspace(name.rawValue))
    }

    /// Runs `body` on the caller's keyspace, or returns nil if it does not exist.
    public func read<Value>(
        as identity: Identity,
        from host: String,
        _ body: (any KeyspaceAPI) async throws -> Value
    ) async throws -> Value? {
        let client = client(identity, host)
        if await group(of: identity.tenant) == nil {
            // Another node may have just created it; this call waits for all completed changes.
            _ = try await node.currentMetadata()
            guard await group(of: identity.tenant) != nil else { return nil }
        }
        return try await body(client.keyspace(name.rawValue))
    }

    /// Throws if the caller has lost a permission while its request waited, for its turn or for the keyspace.
    public func write<Value>(
        for caller: Caller,
        _ body: (any KeyspaceAPI) async throws -> Value
    ) async throws -> Value {
        try await write(as: caller.identity, from: caller.host) { client in
            try await caller.confirmUnchanged()
            return try await body(client)
        }
    }

    public func read<Value>(
        for caller: Caller,
        _ body: (any KeyspaceAPI) async throws -> Value
    ) async throws -> Value? {
        try await read(as: caller.identity, from: caller.host, body)
    }

    /// The keyspace's Raft group as far as this node knows; one that is created again has another.
    func group(of tenant: TenantID) async -> GroupID? {
        guard let image = await node.metadata(), let record = image.tenancy[tenant] else {
            return nil
        }
        return image.keyspace(named: record.qualify(name.rawValue))?.group
    }

    /// The tenant's keyspace for the node's own calls, which count towards no quota.
    func unmetered(in tenant: TenantID) async throws -> any KeyspaceAPI {
        try await client(.maintenance(in: tenant), "").keyspace(name.rawValue)
    }

    private func client(_ identity: Identity, _ host: String) -> NodeClient {
        var service = identity.service
        // Otherwise a rule that denies anonymous callers one resource would deny them all.
        if identity.isAnonymous { service.isService = true }
        return node.client(as: service, from: SessionPeer(host: host, isLoopback: false))
    }

    private func create(for tenant: TenantID) async throws {
        guard let image = await node.metadata(), let record = image.tenancy[tenant] else {
            throw APIError(.unavailable, "the node has not joined its cluster yet")
        }
        do {
            try await client(.maintenance(in: .default), "").perform(
                CreateKeyspace(record.qualify(name.rawValue))
            )
        } catch {
            // Another request may have created it first.
            guard await group(of: tenant) != nil else { throw error }
        }
    }
}
