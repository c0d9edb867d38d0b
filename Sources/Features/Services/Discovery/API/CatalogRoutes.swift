internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources
internal import MartletServiceModel

/// The routes under `/api/v1/services`.
struct CatalogRoutes: APIRoutes {
    private static let instance = "services/{name}/instances/{id}"
    private static let policy = "services/{name}/policy"

    let catalogs: ViewCache<Catalog>
    let metrics: DiscoveryMetrics

    func add(to table: inout RouteTable) {
        table.metered(as: .feature) { table in
            table.addList("services", by: \.name, list)
            table.add(
                .get,
                "services/{name}",
                query: ["after", "wait_ms"],
                returns: ServiceDetails.self,
                for: .applications,
                get
            )
            table.add(
                .put,
                Self.instance,
                takes: InstanceRegistration.self,
                returns: ServiceInstance.self,
                for: .applications,
                register
            )
            table.add(
                .patch,
                Self.instance,
                query: ["session"],
                takes: InstanceChange.self,
                returns: ServiceInstance.self,
                for: .applications,
                update
            )
            table.add(.delete, Self.instance, query: ["session"], for: .applications, deregister)
            table.metered(as: .heartbeat) {
                $0.add(
                    .post,
                    Self.instance + "/heartbeat",
                    query: ["session"],
                    returns: ServiceInstance.self,
                    for: .applications,
                    renew
                )
            }
            table.add(
                .put,
                Self.policy,
                query: ["if_revision"] + Consent.parameters,
                takes: ServicePolicy.self,
                setPolicy
            )
            table.add(.delete, Self.policy, query: Consent.parameters, deletePolicy)
            table.add(
                .get,
                "prometheus/targets",
                query: ["service"],
                returns: [PrometheusTarget].self,
                for: .applications,
                targets
            )
        }
    }

    private func list(_ request: APIRequest, _ caller: Caller) async throws -> [ServiceSummary] {
        let permissions = caller.permissions
        return try await catalogs.current(for: caller).view.services.values
            .filter { permissions.allows(.describe, .service($0.name)) }.map(\.summary)
    }

    /// Every poll starts with a linearizable read, so a node that is cut off fails the next one.
    private func get(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let name = try authorize(.read, request.path(), caller)
        let wait = try request.wait
        var snapshot = try await catalogs.current(for: caller)
        if let after = request["after"], snapshot.version(of: name) == after, wait > .zero {
            let changed = await catalogs.first(of: caller.identity.tenant, within: wait) {
                $0.version(of: name) != after
            }
            snapshot = changed ?? snapshot
            _ = try authorize(.read, name, await caller.refreshed())
        }
        return try .json(snapshot.details(of: name))
    }

    private func register(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let store = try store(.write, request, caller)
        let body = try await request.body(
            InstanceRegistration.self,
            bytesMax: DiscoveryLimits.instanceBytesMax
        )
        let instance = try Validation.validated(body.instance(id: request.path("id")))
        try Validation.check(body.ttlSeconds, in: InstanceRegistration.ttlSeconds, "ttl_seconds")
        if let session = body.session { try Validation.checkValue(session, "session") }
        try await store.register(
            InstanceRecord.Value(instance: instance, session: body.session),
            ttlSeconds: body.ttlSeconds ?? InstanceRegistration.defaultTTLSeconds
        )
        metrics.noteRegistration()
        caller.audit(
            "RegisterInstance",
            "service \(store.service) instance \(instance.id)",
            .succeeded
        )
        return try .json(instance)
    }

    private func renew(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let (store, id) = (try store(.write, request, caller), try request.instanceID)
        let renewal = try await store.renew(id, session: request["session"])
        metrics.note(renewal)
        switch renewal {
        case .renewed(let instance): return try .json(instance)
        case .expired: throw store.missing(id)
        case .replaced: throw store.replaced(id)
        }
    }

    private func update(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let (store, id) = (try store(.write, request, caller), try request.instanceID)
        let change = try await request.body(
            InstanceChange.self,
            bytesMax: DiscoveryLimits.instanceBytesMax
        )
        try Validation.check(change.weight, in: 1...DiscoveryLimits.weightMax, "weight")
        let instance = try await store.update(id, change, session: request["session"])
        caller.audit("UpdateInstance", "service \(store.service) instance \(id)", .succeeded)
        return try .json(instance)
    }

    private func deregister(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let (store, id) = (try store(.write, request, caller), try request.instanceID)
        try await store.deregister(id, session: request["session"])
        caller.audit("DeregisterInstance", "service \(store.service) instance \(id)", .succeeded)
        return .done
    }

    private func setPolicy(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let store = try store(.alter, request, caller)
        let expected = try request.integer("if_revision", in: 0...APILimits.integerMax)
        let policy = try await request.body(
            ServicePolicy.self,
            bytesMax: DiscoveryLimits.policyBytesMax
        )
        try Validation.check(policy)
        var plan = LossPlan("replace the policy of service \(store.service)")
        let old = try await catalogs.current(for: caller).view.services[store.service]?.policy.mtls
        if let old,
            policy.mtls == nil || old.allowedCallers != nil && policy.mtls?.allowedCallers == nil
        {
            let field = policy.mtls == nil ? "mtls" : "allowed_callers"
            let text = "without \(field), the service admits callers that it rejects now"
            plan.add(.loss, LossPlan.accessRisk, text, fix: "declare \(field)")
        }
        return try await Consent(request).perform(plan) {
            let revision = try await store.setPolicy(policy, ifAt: expected)
            caller.audit("SetServicePolicy", "service \(store.service)", .succeeded)
            return try .json(["revision": revision])
        }
    }

    private func deletePolicy(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let store = try store(.alter, request, caller)
        if try Consent(request).isDryRun {
            let service = try await catalogs.current(for: caller).view.services[store.service]
            guard let revision = service?.policyRevision, revision != 0 else {
                throw APIError(.notFound, "service \(store.service) has no policy")
            }
            let effect =
                "revision \(revision) gives way to the defaults: no DNS, routes or mutual TLS"
            return try .plan(
                LossPlan("delete the policy of service \(store.service)", effects: [effect])
            )
        }
        try await store.deletePolicy()
        caller.audit("DeleteServicePolicy", "service \(store.service)", .succeeded)
        return .done
    }

    private func targets(_ request: APIRequest, _ caller: Caller) async throws -> Response {
        let only = try request["service"].map { try authorize(.read, $0, caller) }
        let permissions = caller.permissions
        let services = try await catalogs.current(for: caller).view.services.values.filter {
            (only ?? $0.name) == $0.name && permissions.allows(.read, .service($0.name))
        }
        return try .json(PrometheusTarget.all(of: services, tenant: caller.tenantName))
    }

    private func store(
        _ operation: ACLOperation,
        _ request: APIRequest,
        _ caller: Caller
    ) throws(APIError) -> CatalogStore {
        let name = try authorize(operation, request.path(), caller)
        return CatalogStore(catalogs: catalogs, caller: caller, service: name)
    }

    /// Returns the name if it is valid and the caller may do this with that service.
    private func authorize(
        _ operation: ACLOperation,
        _ name: String,
        _ caller: Caller
    ) throws(APIError) -> String {
        try Validation.checkName(name, "the service name")
        try caller.require(operation, .service(name), as: "service \(name)")
        return name
    }
}

extension APIRequest {
    fileprivate var instanceID: String {
        get throws(APIError) {
            let id = try path("id")
            try Validation.checkName(id, "the instance ID")
            return id
        }
    }
}
