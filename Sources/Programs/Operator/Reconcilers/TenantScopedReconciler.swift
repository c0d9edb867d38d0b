import MartletAdminClient
import MartletResources

/// A tenant that a resource has been allowed to manage, and a client of its cluster.
struct TenantSession {
    let tenant: String
    let admin: AdminClient

    /// The PEM certificate that the cluster's clients trust.
    let authority: String
    let names: ClusterNames
    let client: KubernetesClient
}

/// The admin API calls for one kind of resource in a tenant.
protocol ManagedSpec: TenantScopedSpec {
    static func apply(
        _ desired: TenantResource,
        for object: CustomResource<Self>,
        _ session: TenantSession
    ) async throws

    static func target(_ name: String, in tenant: String) -> Deletable
    static func delete(_ name: String, _ session: TenantSession) async throws
}

extension ManagedSpec {
    static func apply(
        _ desired: TenantResource,
        for object: CustomResource<Self>,
        _ session: TenantSession
    ) async throws {
        let plan = try await session.admin.plan(desired)
        try object.requireApproval(of: plan)
        try await session.admin.apply(plan, of: desired)
    }

    static func delete(_ name: String, _ session: TenantSession) async throws {
        try await session.admin.delete(target(name, in: session.tenant))
    }
}

extension DeclaredSpec: ManagedSpec {
    static func target(_ name: String, in tenant: String) -> Deletable {
        Resource.target(name, in: tenant)
    }
}

/// Reconciles Keyspaces, Topics or Users; it acts as a cluster admin, so it authorizes each of them first.
struct TenantScopedReconciler<Spec: ManagedSpec>: Reconciler {
    let environment: Environment
    let directory: Directory
    let peers: Informer<CustomResource<Spec>>

    /// A resource in any namespace of the tenant may ask for the same name.
    func requireCaches(for object: CustomResource<Spec>) throws(Outcome) {
        try directory.requireListed(clusterOf: object)
        try peers.requireListed(directory.bindings.namespaces(sharedWith: object))
    }

    func reconcile(_ draft: inout Draft<Spec>) async throws -> WorkResult {
        let (object, bindings) = (draft.object, directory.bindings)
        let tenant = try bindings.tenant(of: object)
        let desired = try object.decodedSpec.get().resource(named: object.localName, in: tenant)
        do {
            try object.requirePrecedence(
                over: bindings.rivals(of: object, in: tenant, among: peers.objects)
            )
        } catch {
            draft.object.status.tenant = nil
            throw error
        }
        try await withSession(in: tenant, of: directory.cluster(of: object)) {
            try await Spec.apply(desired, for: object, $0)
        }
        draft.object.status.tenant = tenant
        let subject = "\(Spec.kind.lowercased()) \(object.localName) of tenant \(tenant)"
        draft.set("Ready", true, Outcome(.reconciled, "\(subject) matches the spec"))
        return .repeatAfter(environment.resync)
    }

    /// A namespace that has lost its tenant can still delete its resources, but not their data.
    func finalize(_ object: CustomResource<Spec>) async throws {
        guard object.deletesData(despite: []) else { return }
        let bindings = directory.bindings
        guard let tenant = try? bindings.tenant(of: object),
            let cluster = try? directory.cluster(of: object),
            object.deletesData(
                despite: bindings.rivals(of: object, in: tenant, among: peers.objects)
            )
        else {
            let message =
                "'\(object.localName)' was not deleted from Martlet: its Cluster or Tenant is gone, "
                + "this namespace may no longer manage it, or another resource asks for it"
            return await environment.announce(Outcome(.retained, message), about: object)
        }
        let target = Spec.target(object.localName, in: tenant)
        guard target != .keyspace("default", tenant: tenant) else { return }
        try await withSession(in: tenant, of: cluster) { session in
            try await environment.discard(target, for: object, session.admin) { _ in
                try await Spec.delete(object.localName, session)
            }
        }
    }

    private func withSession(
        in tenant: String,
        of cluster: Cluster,
        _ body: (TenantSession) async throws -> Void
    ) async throws {
        try await environment.withAdmin(of: cluster) { admin, authority in
            try await body(
                TenantSession(
                    tenant: tenant,
                    admin: admin,
                    authority: authority,
                    names: environment.names(of: cluster),
                    client: environment.client
                )
            )
        }
    }
}
