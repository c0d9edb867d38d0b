package import MartletResilience

extension Retry {
    /// Repeats an optimistic change at once while it throws `conflict`, because another writer came first.
    package static func run<Value, Conflict: Error & Equatable>(
        for period: Duration? = nil,
        attempts: Int = .max,
        after conflict: Conflict,
        _ change: () async throws -> Value
    ) async throws -> Value {
        try await run(
            for: period,
            attempts: attempts,
            backoff: .constant(.zero),
            while: { $0 as? Conflict == conflict },
            change
        )
    }
}
