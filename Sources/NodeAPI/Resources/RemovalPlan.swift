public import MartletClientCore
internal import MartletEtcdWire
internal import MartletKeyspaceModel

extension EtcdClient {
    /// Asks the cluster what the removal of a member would lose; the cluster checks again when it removes.
    public func removalPlan(of member: UInt64, action: String) async throws(ClientError) -> LossPlan
    {
        var plan = LossPlan(
            action,
            effects: ["the removed node stops, and its data directory cannot be used again"]
        )
        do throws(ClientError) {
            let response: PlanRemovalResponse = try await call(
                .planRemoval,
                PlanRemovalRequest(id: member)
            )
            for risk in response.risks {
                plan.add(risk.isUnknown ? .unknown : .loss, risk.name, risk.finding, fix: risk.fix)
            }
        } catch {
            guard error.isUnimplemented else { throw error }
            plan.add(
                .unknown,
                "unchecked",
                "this server is too old to tell which tiered records and backups only the member has",
                fix: "upgrade the nodes first"
            )
        }
        return plan
    }
}
