import MartletAdminClient
import MartletResources

struct TenantReconciler: Reconciler {
    let environment: Environment
    let directory: Directory

    func requireCaches(for tenant: Tenant) throws(Outcome) {
        try directory.requireListed(clusterOf: tenant)
    }

    func reconcile(_ draft: inout Draft<TenantSpec>) async throws -> WorkResult {
        let (spec, name) = (try draft.object.decodedSpec.get(), draft.object.key.name)
        let desired = try spec.resource(named: name)
        var request = ApplyRequest(Manifest(tenants: [desired]), prune: false)
        request.dryRun = true
        let tenant = draft.object
        let isSuspended = try await environment.withAdmin(of: directory.cluster(of: tenant)) {
            admin,
            _ in
            let preview = try await admin.apply(request)
            let approval = Result { try tenant.requireApproval(of: preview.plan) }
            if case .success = approval { try await admin.apply(preview, of: desired) }
            // A suspension does not wait for the approval of other changes.
            let current = try await admin.tenant(name)?.suspended
            if let wanted = spec.suspended, wanted != current {
                try await admin.updateTenant(name, TenantUpdate(suspended: wanted))
            }
            try approval.get()
            return spec.suspended ?? current
        }
        draft.object.status.tenant = name
        let state = isSuspended == true ? "is suspended" : "matches the spec"
        draft.set("Ready", true, Outcome(.reconciled, "tenant \(name) \(state)"))
        return .repeatAfter(environment.resync)
    }

    func finalize(_ tenant: Tenant) async throws {
        guard tenant.spec?.deletionPolicy == .delete, let name = tenant.status.tenant,
            let cluster = try? directory.cluster(of: tenant)
        else { return }
        try await environment.withAdmin(of: cluster) { admin, _ in
            try await environment.discard(.tenant(name), for: tenant, admin) { _ in
                try await admin.delete(.tenant(name))
            }
        }
    }
}
