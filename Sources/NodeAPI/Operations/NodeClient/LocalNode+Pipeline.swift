public import MartletNodeRuntime

extension LocalNode {
    /// Runs `body` on the home shard, whose pipeline draws on the same quotas as those of all shards.
    public func withPipeline<Value: Sendable>(
        _ body: @escaping @Sendable (RequestPipeline) throws -> Value
    ) async throws -> Value {
        try await withHomeShard { try body($0.pipeline) }
    }

    /// Returns once a crash cannot lose the changes that this node has audited so far.
    public func awaitAudit() async throws {
        try await onHomeShard { home, reply in home.pipeline.awaitAudit { reply(.success(())) } }
    }
}
