/// The response of a destructive route to `dry_run=true`.
public struct PlanResponse: Codable, Sendable {
    public let plan: LossPlan

    public init(_ plan: LossPlan) { self.plan = plan }
}

extension LossPlan {
    /// Stands in for a plan without risks, if `rejection` says that the node's route has no dry run.
    public init?(ifUnsupported rejection: String) {
        guard rejection.contains("unknown query parameter 'dry_run'") else { return nil }
        self.init(
            "make this change",
            effects: ["the node runs an older version, which cannot list what this discards"]
        )
    }
}
