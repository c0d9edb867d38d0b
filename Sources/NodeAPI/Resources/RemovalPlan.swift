public import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

extension KeyspaceAPI {
    /// Asks the cluster what the removal of a member would lose; the cluster checks again when it removes.
    ///
    /// It fails if the other members have no quorum, unless a replacement joins them first.
    public func removalPlan(
        of member: UInt64,
        isReplacement: Bool = false,
        action: String
    ) async throws(ClientError) -> LossPlan {
        var plan = LossPlan(
            action,
            effects: ["the removed node stops, and its data directory cannot be used again"]
        )
        let response = try await call(PlanRemovalRequest(id: member, isReplacement: isReplacement))
        for risk in response.risks {
            plan.add(risk.isUnknown ? .unknown : .loss, risk.name, risk.finding, fix: risk.fix)
        }
        return plan
    }
}
