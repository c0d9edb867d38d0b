internal import HTTPTypes
internal import Hummingbird
internal import MartletController
internal import MartletCryptography
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Declarative management, which `martlet apply` and `martlet diff` use.
///
/// The whole manifest is planned, checked and rehearsed before the first change. The changes are then
/// separate calls, so a failure leaves the earlier ones in place, and applying again continues from there.
enum ApplyRoutes {
    static func add(to table: inout RouteTable, cache: (any CachePrefixService)?) {
        ExportRoutes.add(to: &table, cache: cache)
        table.add(.post, "apply", takes: ApplyRequest.self, returns: ApplyResponse.self) {
            request,
            caller in
            let body = try await request.body(ApplyRequest.self)
            try Manifest(tenants: body.tenants).validate(own: caller.tenantName)
            var plans: [(tenant: ManagedTenant, changes: [PlannedChange])] = []
            for desired in body.tenants {
                let tenant = try ManagedTenant(desired.name, for: caller, cache: cache)
                let state = try await tenant.state(managedBy: desired)
                try tenant.checkUserNames(in: desired)
                var changes = try TenantPlanner.plan(
                    desired,
                    named: tenant.name,
                    from: state,
                    prune: body.prune == true
                )
                try await tenant.check(changes)
                try await tenant.addLosses(to: &changes)
                plans.append((tenant, changes))
            }
            var image: MetadataImage = await caller.node.metadata() ?? caller.metadata
            for (tenant, planned) in plans { image = try await tenant.rehearse(planned, on: image) }
            let changes = plans.flatMap(\.changes).map(\.change)
            let digest = HashAlgorithm.sha256.digest(of: ByteSlice(Array(try JSON.encode(changes))))
            let planID = Cursor.text(of: digest[0..<12])
            guard body.planId == nil || body.planId == planID else {
                throw APIError(
                    .conflict,
                    "the cluster has changed since the plan was made, so nothing was applied"
                )
            }
            var plan = LossPlan(applying: changes, try await caller.recoverability())
            if try Consent(dryRun: body.dryRun, accept: body.accept).approve(&plan) {
                try await apply(plans)
            }
            return try .json(ApplyResponse(changes: changes, planId: planID, plan: plan))
        }
    }

    private static func apply(
        _ plans: [(tenant: ManagedTenant, changes: [PlannedChange])]
    ) async throws {
        let all = plans.flatMap { tenant, changes in changes.map { (tenant: tenant, planned: $0) } }
        let steps =
            all.filter { !$0.tenant.endsLogin($0.planned) }
            + all.filter { $0.tenant.endsLogin($0.planned) }
        for (done, step) in steps.enumerated() {
            do {
                try await step.tenant.apply(step.planned)
            } catch {
                var failure = APIError(error, in: step.planned.change)
                failure.message += " (\(done) of \(steps.count) changes were applied before it)"
                // A client takes 401 for a login that failed before anything was done.
                if done > 0, failure.code == .unauthenticated { failure.code = .conflict }
                throw failure
            }
        }
    }
}

extension APIError {
    init(_ error: any Error, in change: Change) {
        self.init(error)
        let name = change.name.isEmpty ? "" : " \(change.name)"
        let subject = change.kind == .tenant ? "" : "\(change.kind.rawValue)\(name) of "
        message = "cannot \(change.action) \(subject)tenant \(change.tenant): \(message)"
    }
}
