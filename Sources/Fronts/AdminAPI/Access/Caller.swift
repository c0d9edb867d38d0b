internal import FoundationEssentials
internal import MartletClientCore
internal import MartletController
internal import MartletNodeClient
internal import MartletSessions

/// A caller that may use the API; the fronts decide what it may do.
struct Caller: Sendable {
    let identity: Identity

    /// The client's IP address.
    let host: String

    /// The metadata by which the caller was admitted.
    let metadata: MetadataImage
    let node: LocalNode
    let auditQueue: AuditQueue

    /// Calls the fronts as this caller.
    var client: NodeClient {
        node.client(as: identity, from: SessionPeer(host: host, isLoopback: false))
    }

    var permissions: Permissions { Permissions(of: identity, from: host, in: metadata.tenancy) }

    var tenantName: String { metadata.tenancy[identity.tenant]?.name ?? "" }

    /// A client for the topics of a tenant, which only a cluster admin may choose; nil is the caller's.
    func client(forTopicsOf name: String?) async throws(APIError) -> NodeClient {
        guard let name, name != tenantName else { return client }
        try requireClusterAdmin(toUse: name)
        // The tenant may be newer than the caller's metadata.
        guard let tenant = await node.metadata()?.tenancy[name: name] else {
            throw APIError(.notFound, "there is no tenant '\(name)'")
        }
        guard !tenant.isSuspended else { throw APIError(.conflict, "tenant \(name) is suspended") }
        return client.delegate(in: tenant.id)
    }

    /// Throws the same error whether or not the tenant exists.
    func requireClusterAdmin(toUse tenant: String) throws(APIError) {
        guard !permissions.isClusterAdmin else { return }
        audit("UseTenant", "tenant \(tenant)", .denied)
        throw APIError(.forbidden, "only a cluster admin may name another tenant")
    }

    /// Records an event that no front records.
    func audit(_ action: String, _ resource: String, _ outcome: AuditEvent.Outcome) {
        guard metadata.tenancy.requiresAuthentication else { return }
        auditQueue.record(
            AuditEvent(
                time: Date().milliseconds,
                identity: identity,
                host: host,
                api: .http,
                action: action,
                resource: resource,
                outcome: outcome
            )
        )
    }
}
