public import Hummingbird
public import MartletResources

/// What a request to a destructive route agrees to: only a dry run, or the risks that it names.
public struct Consent: Sendable {
    private enum Switch: String, CaseIterable { case `true`, `false` }

    /// The query parameters that `init(_:)` reads.
    public static let parameters = ["dry_run", "accept"]

    public let isDryRun: Bool
    private let acceptedRisks: [String]

    /// Reads `dry_run=true` and `accept=NAME,NAME` from the query.
    public init(_ request: APIRequest) throws(APIError) {
        self.init(
            dryRun: try request.choice("dry_run") == Switch.true,
            accept: request["accept"]?.split(separator: ",").map(String.init)
        )
    }

    /// Takes the fields of a request's body.
    public init(dryRun: Bool?, accept: [String]?) {
        isDryRun = dryRun == true
        acceptedRisks = accept ?? []
    }

    /// Marks the accepted risks, and returns whether to carry out the plan, which is false in a dry run.
    ///
    /// - Throws: A conflict that carries the plan, if a risk was not accepted and this is no dry run.
    public func approve(_ plan: inout LossPlan) throws(APIError) -> Bool {
        plan.accept(acceptedRisks)
        guard isDryRun || plan.unaccepted.isEmpty else { throw APIError(refusing: plan) }
        return !isDryRun
    }

    /// Responds to a dry run with `{"plan": …}`, and otherwise runs `action` if the plan is approved.
    public func perform(
        _ plan: LossPlan,
        _ action: () async throws -> Response
    ) async throws -> Response {
        var plan = plan
        guard try approve(&plan) else { return try .plan(plan) }
        return try await action()
    }
}

extension Response {
    /// The response to a dry run.
    public static func plan(_ plan: LossPlan) throws -> Response { try .json(PlanResponse(plan)) }
}

extension APIError {
    /// The conflict of a plan with unaccepted risks.
    public init(refusing plan: LossPlan) {
        let names = plan.namesToAccept.joined(separator: ",")
        self.init(
            .conflict,
            "refusing to \(plan.action): \(plan.refusalCause); \(plan.refusalFix), "
                + "or set accept to \(names)"
        )
        self.plan = plan
    }
}
