import Foundation
import Testing

/// Runs each test once for every listed number of shards per broker.
struct ShardCounts: SuiteTrait, TestTrait, TestScoping {
    /// The shard count of new brokers; `MARTLET_TEST_SHARDS` sets it for tests without this trait.
    @TaskLocal static var current =
        ProcessInfo.processInfo.environment["MARTLET_TEST_SHARDS"].flatMap { Int($0) } ?? 1

    let counts: [Int]

    var isRecursive: Bool { true }

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        for count in counts {
            try await Self.$current.withValue(count) { try await function() }
        }
    }
}

extension Trait where Self == ShardCounts {
    static func shards(_ counts: Int...) -> Self { ShardCounts(counts: counts) }
}
