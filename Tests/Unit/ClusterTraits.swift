import FoundationEssentials
import Testing

/// A test, or a suite, that starts a `TestCluster` of its own.
///
/// Such tests take turns, because several debug clusters of three nodes would overload two cores.
struct OwnCluster: TestTrait, SuiteTrait, TestScoping {
    private static let turns = Turns()

    private actor Turns {
        private var isTaken = false
        private var waiting: [CheckedContinuation<Void, Never>] = []

        func take() async {
            guard isTaken else { return isTaken = true }
            await withCheckedContinuation { waiting.append($0) }
        }

        func pass() {
            if waiting.isEmpty { isTaken = false } else { waiting.removeFirst().resume() }
        }
    }

    /// A suite must not hold the turn: tests that wait for it could occupy all of the runner's slots.
    var isRecursive: Bool { true }

    func prepare(for test: Test) async throws {
        try await ConditionTrait.disabled(
            if: OutsideEndpoints.areSet,
            "it needs an in-process cluster"
        ).prepare(for: test)
    }

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        await Self.turns.take()
        do {
            try await function()
        } catch {
            await Self.turns.pass()
            throw error
        }
        await Self.turns.pass()
    }
}

extension Trait where Self == OwnCluster {
    static var ownCluster: Self { Self() }
}

/// The variables with which the conformance suite points these tests at real servers (harness/sdk.py).
enum OutsideEndpoints {
    static subscript(name: String) -> String? {
        ProcessInfo.processInfo.environment["MARTLET_TEST_\(name)"].flatMap {
            $0.isEmpty ? nil : $0
        }
    }

    static var areSet: Bool { Self["ETCD"] != nil || Self["KAFKA"] != nil }
}
