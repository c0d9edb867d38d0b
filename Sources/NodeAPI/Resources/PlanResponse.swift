/// The response of a destructive route to `dry_run=true`.
public struct PlanResponse: Codable, Sendable {
    public let plan: LossPlan

    public init(_ plan: LossPlan) { self.plan = plan }
}
