internal import MartletNodeRuntime
public import MartletSessions

extension LocalNode {
    /// Runs `body` on the home shard, whose enforcer draws on the same quotas as those of all shards.
    public func withQuotas<Value: Sendable>(
        _ body: @escaping @Sendable (QuotaEnforcer) throws -> Value
    ) async throws -> Value {
        try await withHomeShard { try body($0.quotas) }
    }
}
