import MartletAdminClient
import MartletKubernetes
import MartletOperatorCore
import MartletResources

struct TenantReconciler: Reconciler {
    let environment: Environment
    let directory: Directory

    func requireCaches(for tenant: Tenant) throws(Outcome) {
        try directory.requireListed(clusterOf: tenant)
    }

    func reconcile(_ draft: inout Draft<TenantSpec>) async throws -> WorkResult {
        let (spec, name) = (try draft.object.decodedSpec.get(), draft.object.key.name)
        let request = ApplyRequest(
            Manifest(tenants: [try spec.resource(named: name)]),
            prune: false
        )
        try await environment.withAdmin(of: directory.cluster(of: draft.object)) { admin, _ in
            _ = try await admin.apply(request)
            let isSuspended = spec.suspended == true
            if try await admin.tenant(name)?.suspended != isSuspended {
                try await admin.updateTenant(name, TenantUpdate(suspended: isSuspended))
            }
        }
        draft.object.status.tenant = name
        let state = spec.suspended == true ? "is suspended" : "matches the spec"
        draft.set("Ready", true, Outcome(.reconciled, "tenant \(name) \(state)"))
        return .repeatAfter(environment.resync)
    }

    func finalize(_ tenant: Tenant) async throws {
        guard tenant.spec?.deletionPolicy == .delete, let name = tenant.status.tenant,
            let cluster = try? directory.cluster(of: tenant)
        else { return }
        try await environment.withAdmin(of: cluster) { admin, _ in
            try await environment.discard(.tenant(name), for: tenant, admin) { _ in
                try await admin.deleteTenant(name)
            }
        }
    }
}
