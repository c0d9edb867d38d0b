internal import FoundationEssentials
internal import MartletClientCore
public import MartletController
public import MartletNodeClient
public import MartletSessions

/// A caller that may use the API; the fronts decide what it may do.
public struct Caller: Sendable {
    public let identity: Identity

    /// The client's IP address.
    public let host: String

    /// The metadata by which the caller was admitted.
    public let metadata: MetadataImage
    public let node: LocalNode
    public let auditQueue: AuditQueue
    var api = AuditEvent.API.http

    /// Calls the fronts as this caller.
    public var client: NodeClient {
        node.client(as: identity, from: SessionPeer(host: host, isLoopback: false))
    }

    public var permissions: Permissions {
        Permissions(of: identity, from: host, in: metadata.tenancy)
    }

    public var tenantName: String { metadata.tenancy[identity.tenant]?.name ?? "" }

    /// A client for the topics of a tenant, which only a cluster admin may choose; nil is the caller's.
    public func client(forTopicsOf name: String?) async throws(APIError) -> NodeClient {
        guard let name, name != tenantName else { return client }
        try requireClusterAdmin(toUse: name)
        // The tenant may be newer than the caller's metadata.
        guard let tenant = await node.metadata()?.tenancy[name: name] else {
            throw APIError(.notFound, "there is no tenant '\(name)'")
        }
        guard !tenant.isSuspended else { throw APIError(.conflict, "tenant \(name) is suspended") }
        return client.delegate(in: tenant.id)
    }

    /// Throws, and audits the denial, unless the caller's ACLs allow the operation.
    ///
    /// `subject` names the resource for people, such as `flag set checkout`.
    public func require(
        _ operation: ACLOperation,
        _ resource: ACLResource,
        as subject: String
    ) throws(APIError) {
        guard !permissions.allows(operation, resource) else { return }
        audit("\(operation)".prefix(1).uppercased() + "\(operation)".dropFirst(), subject, .denied)
        throw APIError(.forbidden, "permission denied: \(operation) on \(subject)")
    }

    /// The same caller under the node's current metadata, for a request or stream that has lasted.
    public func refreshed() async -> Caller {
        let image = await node.metadata() ?? metadata
        return Caller(
            identity: identity,
            host: host,
            metadata: image,
            node: node,
            auditQueue: auditQueue,
            api: api
        )
    }

    /// Throws the same error whether or not the tenant exists.
    public func requireClusterAdmin(toUse tenant: String) throws(APIError) {
        guard !permissions.isClusterAdmin else { return }
        audit("UseTenant", "tenant \(tenant)", .denied)
        throw APIError(.forbidden, "only a cluster admin may name another tenant")
    }

    /// Records an event that no front records.
    public func audit(_ action: String, _ resource: String, _ outcome: AuditEvent.Outcome) {
        guard metadata.tenancy.requiresAuthentication else { return }
        auditQueue.record(
            AuditEvent(
                time: Date().milliseconds,
                identity: identity,
                host: host,
                api: api,
                action: action,
                resource: resource,
                outcome: outcome
            )
        )
    }
}
