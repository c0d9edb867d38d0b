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
                try await apply(plans, count: changes.count)
            }
            return try .json(ApplyResponse(changes: changes, planId: planID, plan: plan))
        }
    }

    private static func apply(
        _ plans: [(tenant: ManagedTenant, changes: [PlannedChange])],
        count: Int
    ) async throws {
        var done = 0
        for (tenant, changes) in plans {
            for planned in changes {
                do {
                    try await tenant.apply(planned)
                } catch {
                    var failure = APIError(error, in: planned.change)
                    failure.message += " (\(done) of \(count) changes were applied before it)"
                    throw failure
                }
                done += 1
            }
        }
    }
}

extension APIError {
    init(_ error: any Error, in change: Change) {
        self.init(error)
        let subject = change.kind == .tenant ? "" : "\(change.kind.rawValue) \(change.name) of "
        message = "cannot \(change.action) \(subject)tenant \(change.tenant): \(message)"
    }
}
