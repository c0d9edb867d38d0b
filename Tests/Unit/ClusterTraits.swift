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
        await waitForIdleThreads()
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

/// Waits until the other tests of the process no longer queue for the cooperative threads.
///
/// A plain `swift test` starts every test at once, and the simulations never suspend. A client that
/// had to wait behind them would lose its leases and miss its deadlines.
func waitForIdleThreads() async {
    var promptTurns = 0
    while promptTurns < 10 {
        let start = ContinuousClock.now
        await Task.yield()
        promptTurns = ContinuousClock.now - start < .milliseconds(100) ? promptTurns + 1 : 0
    }
}
