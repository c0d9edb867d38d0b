import MartletAdminClient
import MartletResources

extension Environment {
    /// Runs a finalizer's deletion if its object approves the cluster's plan.
    ///
    /// `delete` also runs if the target is gone, so that it can finish an interrupted cleanup.
    func discard<Spec>(
        _ target: Deletable,
        for object: CustomResource<Spec>,
        _ admin: AdminClient,
        delete: (_ acceptedRisks: [String]) async throws -> Void
    ) async throws {
        guard let plan = try await admin.plan(deleting: target) else { return try await delete([]) }
        try await discard(plan, for: object, delete: delete)
    }

    /// Runs a finalizer's deletion if its object approves the plan, which then becomes an event.
    func discard<Spec>(
        _ plan: LossPlan,
        for object: CustomResource<Spec>,
        delete: (_ acceptedRisks: [String]) async throws -> Void
    ) async throws {
        try object.requireApproval(of: plan)
        try await delete(plan.namesToAccept)
        let details = plan.sentences.joined(separator: "; ")
        await announce(Outcome(.actionTaken, "\(plan.action): \(details)"), about: object)
    }
}
