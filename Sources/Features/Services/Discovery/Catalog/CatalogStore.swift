internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletServiceModel

/// Changes one service in the catalogue for a caller that has been authorized to.
///
/// Lease IDs never leave the node: a request names an instance, and gets the lease of that key. So
/// the right to write one service gives no control over another's leases.
struct CatalogStore: Sendable {
    /// The result of a heartbeat.
    enum Renewal {
        case renewed(ServiceInstance)
        case expired
        case replaced
    }

    let catalogs: ViewCache<Catalog>
    let caller: Caller
    let service: String

    /// Creates or replaces an instance, on a new lease.
    ///
    /// A request can outlive its client's timeout. Once it is older than `DiscoveryLimits.registrationTimeout`,
    /// it fails rather than overwrite a change that may be a retry's or a successor's.
    func register(_ value: InstanceRecord.Value, ttlSeconds: Int) async throws {
        let deadline = ContinuousClock.now + DiscoveryLimits.registrationTimeout
        let cached = try await catalogs.cached(of: caller.identity.tenant)
        try cached.view.requireRoom(for: service, instance: value.instance.id)
        let (key, bytes) = (key(of: value.instance.id), try CatalogJSON.encode(value))
        try await catalogs.keyspace.write(for: caller) { client in
            let grant = LeaseGrantRequest(ttl: Int64(ttlSeconds))
            let lease = try await client.call(grant)
            let put = PutRequest(key: key, value: bytes, lease: lease.id, prevKv: true)
            let old = try await Self.replace(put, seenAt: cached.revision, until: deadline, client)
            // If this fails, the lease has no key left and expires by itself.
            if let old, old.lease != 0 { try? await Self.revoke(old.lease, client) }
        }
    }

    /// Restarts an instance's TTL.
    ///
    /// The lease is taken from the node's view if possible, which makes a heartbeat a single renewal.
    /// Those have a quota of their own, so a busy tenant does not lose its instances.
    func renew(_ id: String, session: String?) async throws -> Renewal {
        let cached = try await catalogs.cached(of: caller.identity.tenant)
        let known = cached.view.services[service]?.records[id]
        let renewal: Renewal? = try await catalogs.keyspace.read(for: caller) { client in
            if let known, known.accepts(session: session), try await Self.renew(known, client) {
                return .renewed(known.instance)
            }
            guard let record = try await read(id, client) else { return .expired }
            guard record.accepts(session: session) else { return .replaced }
            return try await Self.renew(record, client) ? .renewed(record.instance) : .expired
        }
        return renewal ?? .expired
    }

    /// Changes an instance and keeps its lease.
    func update(
        _ id: String,
        _ change: InstanceChange,
        session: String?
    ) async throws -> ServiceInstance {
        let updated: ServiceInstance? = try await catalogs.keyspace.read(for: caller) { client in
            for _ in 0..<DiscoveryLimits.changeAttempts {
                guard let record = try await read(id, client) else { throw missing(id) }
                guard record.accepts(session: session) else { throw replaced(id) }
                var value = record.value
                value.instance.draining = change.draining ?? value.instance.draining
                value.instance.weight = change.weight ?? value.instance.weight
                guard value != record.value else { return value.instance }
                let bytes = try CatalogJSON.encode(value)
                let put = PutRequest(key: key(of: id), value: bytes, lease: record.lease)
                if try await Self.commit(put, ifAt: record.modRevision, client) != nil {
                    return value.instance
                }
            }
            throw APIError(.conflict, "other requests keep changing instance \(id): try again")
        }
        guard let updated else { throw missing(id) }
        return updated
    }

    /// Revokes an instance's lease, which cannot remove a registration that has replaced it meanwhile.
    func deregister(_ id: String, session: String?) async throws {
        let done: Void? = try await catalogs.keyspace.read(for: caller) { client in
            guard let record = try await read(id, client) else { throw missing(id) }
            guard record.accepts(session: session) else { throw replaced(id) }
            try await Self.revoke(record.lease, client)
        }
        if done == nil { throw missing(id) }
    }

    /// Replaces the policy if it is still at revision `expected`, and returns its new revision.
    func setPolicy(_ policy: ServicePolicy, ifAt expected: Int64?) async throws -> Int64 {
        let catalog = try await catalogs.cached(of: caller.identity.tenant).view
        try catalog.requireRoom(for: service, instance: nil)
        let key = CatalogKey.policy(service: service).bytes
        let put = PutRequest(key: key, value: try CatalogJSON.encode(policy))
        let revision = try await catalogs.keyspace.write(for: caller) {
            try await Self.commit(put, ifAt: expected, $0)
        }
        guard let revision else {
            throw APIError(.conflict, "the policy of \(service) has changed since it was read")
        }
        return revision
    }

    func deletePolicy() async throws {
        let request = DeleteRangeRequest(key: CatalogKey.policy(service: service).bytes)
        let response: DeleteRangeResponse? = try await catalogs.keyspace.read(for: caller) {
            try await $0.call(request)
        }
        guard let response, response.deleted > 0 else {
            throw APIError(.notFound, "service \(service) has no policy")
        }
    }

    func missing(_ id: String) -> APIError {
        APIError(.notFound, "service \(service) has no instance \(id): it may have expired")
    }

    func replaced(_ id: String) -> APIError {
        APIError(.conflict, "another process has registered instance \(id) of service \(service)")
    }

    private func key(of id: String) -> ByteSlice {
        CatalogKey.instance(service: service, id: id).bytes
    }

    private func read(_ id: String, _ client: any KeyspaceAPI) async throws -> InstanceRecord? {
        let response = try await client.call(RangeRequest(key: key(of: id)))
        return response.kvs.first.flatMap { InstanceRecord($0, id: id) }
    }

    /// Overwrites only what was written by `revision` or before the deadline, and returns it.
    private static func replace(
        _ put: PutRequest,
        seenAt revision: Int64,
        until deadline: ContinuousClock.Instant,
        _ client: any KeyspaceAPI
    ) async throws -> KeyValue? {
        var revision = revision
        repeat {
            let isUnchanged = Compare(
                result: .less,
                target: .mod,
                key: put.key,
                targetUnion: .modRevision(revision + 1)
            )
            let write = RequestOp(request: .requestPut(put))
            let request = TxnRequest(compare: [isUnchanged], success: [write])
            let response = try await client.call(request)
            if case .responsePut(let result)? = response.responses.first?.response {
                return result.prevKv
            }
            revision = response.header?.revision ?? revision
        } while ContinuousClock.now < deadline
        try? await revoke(put.lease, client)
        throw APIError(
            .unavailable,
            "the instance changed while this registration was delayed: try again"
        )
    }

    /// Returns the new revision, or nil if the key is not at revision `expected`.
    private static func commit(
        _ put: PutRequest,
        ifAt expected: Int64?,
        _ client: any KeyspaceAPI
    ) async throws -> Int64? {
        let comparisons = expected.map {
            [Compare(result: .equal, target: .mod, key: put.key, targetUnion: .modRevision($0))]
        }
        let write = RequestOp(request: .requestPut(put))
        let request = TxnRequest(compare: comparisons ?? [], success: [write])
        let response = try await client.call(request)
        return response.succeeded ? response.header?.revision : nil
    }

    private static func renew(
        _ record: InstanceRecord,
        _ client: any KeyspaceAPI
    ) async throws -> Bool {
        let request = LeaseKeepAliveRequest(id: record.lease)
        let response = try await client.call(request)
        return response.ttl > 0
    }

    /// A lease that has just expired counts as revoked.
    private static func revoke(_ lease: Int64, _ client: any KeyspaceAPI) async throws {
        do throws(ClientError) {
            try await client.call(LeaseRevokeRequest(id: lease))
        } catch {
            guard error.reason == .leaseNotFound else {
                throw error
            }
        }
    }
}

extension Catalog {
    /// Throws if a new service, or a new instance with this ID, would exceed a limit.
    func requireRoom(for name: String, instance id: String?) throws(APIError) {
        func full(_ owner: String, _ limit: Int, _ things: String) -> APIError {
            APIError(.conflict, "\(owner) may have at most \(limit) \(things): remove some first")
        }
        let service = services[name]
        guard service != nil || services.count < DiscoveryLimits.servicesMax else {
            throw full("a tenant", DiscoveryLimits.servicesMax, "services")
        }
        guard let id, service?.records[id] == nil else { return }
        guard service?.records.count ?? 0 < DiscoveryLimits.serviceInstancesMax else {
            throw full("a service", DiscoveryLimits.serviceInstancesMax, "instances")
        }
        guard instanceCount < DiscoveryLimits.tenantInstancesMax else {
            throw full("a tenant", DiscoveryLimits.tenantInstancesMax, "instances")
        }
    }
}
