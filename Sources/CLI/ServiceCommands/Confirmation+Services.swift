import MartletCLISupport
import MartletClient
import MartletResources

extension Confirmation {
    /// Approves a request to a destructive route by the plan that the route's dry run returns.
    func approve(
        _ request: ServiceRequest,
        with client: ServicesClient,
        typing name: String? = nil
    ) async throws -> Bool {
        var preview = request
        preview.query["dry_run"] = "true"
        preview.effect = .read
        return try await approve(typing: name) {
            let response: PlanResponse = try await client.call(preview)
            return response.plan
        }
    }
}
