internal import MartletController
internal import MartletGroups
internal import MartletNodeRuntime

/// The node-wide limits of the etcd front; all fronts of a node must share one instance.
public final class EtcdBudgets: Sendable {
    /// Incomplete requests, and requests on their way to another shard or node.
    let requests: SharedBudget

    /// Responses that wait for their clients, and responses on their way to another shard or node.
    let responses: SharedBudget

    /// Responses that have been computed, and wait for room in `responses`.
    let heldResponses: SharedBudget

    /// The memory of open calls and watches.
    let calls: SharedBudget

    /// The part of `connections` that tenants divide.
    let tenantConnections: SharedBudget

    /// Calls that wait for current metadata, or otherwise for their caller or keyspace to be resolved.
    let unresolvedCalls = SharedBudget(limit: Limits.metadataWaitersMax)

    let connections = SharedBudget(limit: Limits.connectionsMax)
    let directCalls = SharedBudget(limit: Limits.directCallsMax)
    let recipes = SharedBudget(limit: Limits.recipesMax)

    /// Recently used tokens: one per KiB of `responses`, within fixed bounds.
    let tokens: SharedBudget

    public init(_ settings: EtcdFrontSettings) {
        let pool = settings.pools.connections
        requests = SharedBudget(
            limit: settings.requestBudgetBytes,
            in: pool,
            atLeast: 2 * settings.limits.requestBytes
        )
        tenantConnections = SharedBudget(limit: settings.tenantConnectionsMax)
        responses = SharedBudget(limit: settings.responseBudgetBytes, in: pool)
        heldResponses = SharedBudget(limit: settings.responseBudgetBytes, in: pool)
        calls = SharedBudget(limit: settings.responseBudgetBytes, in: pool)
        let tokenCount = max(Limits.tokensMax / 8, settings.responseBudgetBytes >> 10)
        tokens = SharedBudget(limit: min(tokenCount, Limits.tokensMax))
    }

    /// Charges bytes that a response can do without; nil unless half of `heldResponses` stays free.
    func spareLease(_ byteCount: Int, for holder: BudgetHolder) -> BudgetLease? {
        guard heldResponses.available(to: holder) - byteCount >= heldResponses.limit / 2 else {
            return nil
        }
        return BudgetLease(byteCount, of: heldResponses, for: holder)
    }

    /// Whether a stream or a watch may begin; these leave an eighth of `calls` to the calls that end.
    func hasRoomForLongCall(of holder: BudgetHolder) -> Bool {
        let limit = calls.limit - calls.limit / 8
        return holder.available(limit: limit, used: calls.used, held: calls.held(by: holder)) > 0
    }

    var memoryGauges: [MemoryGauge] {
        [
            MemoryGauge(.etcdRequests, requests), MemoryGauge(.etcdResponses, responses),
            MemoryGauge(.etcdResponses, heldResponses), MemoryGauge(.etcdCalls, calls),
        ]
    }
}
