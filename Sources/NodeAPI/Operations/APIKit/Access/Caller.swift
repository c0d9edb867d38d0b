public import MartletController
internal import MartletEnvironment
public import MartletNodeRuntime
internal import Synchronization

/// A caller that may use the API; the fronts decide what it may do.
public struct Caller: Sendable {
    public let identity: Identity

    /// The client's IP address.
    public let host: String

    /// The metadata by which the caller was admitted.
    public internal(set) var metadata: MetadataImage
    public let node: LocalNode
    public let auditQueue: AuditQueue
    let logins: LoginService
    var api = AuditEvent.API.http

    /// Shared by the copies that one request makes.
    let changes = AuditedChanges()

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
        guard !tenant.isSuspended else {
            throw APIError(.conflict, "tenant \(name) is suspended: resume it first")
        }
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

    /// Passes a request through the pipeline, and returns its permit in the connection quota.
    func admit(_ cost: RequestCost) async throws -> QuotaPermit? {
        while true {
            let (rejection, permit) = try await node.withPipeline { [identity] pipeline in
                var permit: QuotaPermit?
                let claim = { () -> Bool in
                    guard cost.billing != .exempt else { return true }
                    permit = pipeline.acquire(.connection, for: identity)
                    return permit != nil
                }
                let login = pipeline.status(of: identity)
                let rejection = pipeline.admit(identity, login, cost, hasConnection: claim)
                return (rejection, permit)
            }
            switch rejection {
            case nil: return permit
            // This waits for the node, or fails.
            case .notReady: try await confirmUnchanged()
            case let rejection?:
                if case .loginEnded = rejection { audit("Login", "request in progress", .denied) }
                throw APIError(rejection)
            }
        }
    }

    /// The same caller under the node's current metadata, for a request or stream that has lasted.
    ///
    /// Waits while the node catches up, and throws a retriable error if that takes too long.
    public func refreshed() async throws(APIError) -> Caller {
        var caller = self
        caller.metadata = try await node.requireServingMetadata()
        return caller
    }

    /// Throws if the caller could no longer log in as it did; otherwise the same as ``refreshed()``.
    @discardableResult
    public func confirm() async throws(APIError) -> Caller {
        let current = try await refreshed()
        let login = LoginStatus(of: identity, in: current.metadata)
        guard let rejection = login.rejection(at: Runtime.wallMilliseconds) else { return current }
        current.audit("Login", "request in progress", .denied)
        throw APIError(rejection)
    }

    /// Also throws if the caller has lost a permission, on which the route may already have relied.
    public func confirmUnchanged() async throws(APIError) {
        let current = try await confirm()
        guard current.metadata.tenancy.version != metadata.tenancy.version,
            !current.permissions.includes(permissions)
        else { return }
        current.audit("Authorize", "request in progress", .denied)
        throw APIError(.forbidden, "your permissions changed during the request: send it again")
    }

    /// Runs a password hash in this caller's turn.
    public func hash<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value
    ) async throws(APIError) -> Value {
        let (results, sink) = AsyncStream.makeStream(of: Value.self)
        guard logins.hashing.submit(from: host, in: identity.tenant, { sink.yield(work()) }),
            let value = await results.first(where: { _ in true })
        else {
            throw APIError(.throttled, "too many passwords are waiting to be hashed: try again")
        }
        return value
    }

    /// Throws the same error whether or not the tenant exists.
    public func requireClusterAdmin(toUse tenant: String) throws(APIError) {
        guard !permissions.isClusterAdmin else { return }
        audit("UseTenant", "tenant \(tenant)", .denied)
        let message = "only a cluster admin may name another tenant"
        throw APIError(.forbidden, message, reason: .clusterAdminRequired)
    }

    /// Throws if the audit log has no room for a change by this caller.
    public func requireAuditRoom() throws(APIError) {
        if auditQueue.throttles(identity, isAdmin: permissions.isClusterAdmin) {
            throw APIError(RequestRejection.auditBacklog)
        }
    }

    /// Records an event that no front records.
    public func audit(_ action: String, _ resource: String, _ outcome: AuditEvent.Outcome) {
        if outcome == .succeeded { changes.arePending.store(true, ordering: .relaxed) }
        auditQueue.record(
            AuditEvent(
                time: Runtime.wallMilliseconds,
                identity: identity,
                host: host,
                api: api,
                action: action,
                resource: resource,
                outcome: outcome
            )
        )
    }

    /// Returns once a crash cannot lose the changes that ``audit(_:_:_:)`` has recorded.
    public func awaitAudit() async throws {
        if changes.arePending.exchange(false, ordering: .relaxed) { try await node.awaitAudit() }
    }
}

/// Whether a request has audited a change, for which its response must wait.
final class AuditedChanges: Sendable {
    let arePending = Atomic(false)
}
