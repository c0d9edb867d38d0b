import MartletResilience
import Synchronization
import Testing

/// An error with a chosen classification.
struct Failure: ClassifiedError, Equatable {
    var isRetryable = true
    var isOutcomeUnknown = false
    var retryAfter: Duration?
    var wasSent = true

    static let rejected = Failure()
    static let ambiguous = Failure(isOutcomeUnknown: true)
    static let notSent = Failure(wasSent: false)
    static let permanent = Failure(isRetryable: false)
}

struct UnclassifiedError: Error, Equatable {}

/// A value that concurrent tasks share.
final class Shared<Value: Sendable>: Sendable {
    private let mutex: Mutex<Value>

    init(_ value: Value) { mutex = Mutex(value) }

    var value: Value { mutex.withLock { $0 } }

    @discardableResult
    func update<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
        mutex.withLock { body(&$0) }
    }
}

/// A test's virtual clock, seeded random source and recorded events.
struct VirtualTime: Sendable {
    let clock = ManualClock()
    let random: RandomSource
    private let recorded = Shared<[String]>([])

    /// Runs a test, and checks that it leaves no timer behind.
    static func run(
        seed: UInt64 = 1,
        _ body: @escaping @Sendable (VirtualTime) async throws -> Void
    ) async throws {
        let time = VirtualTime(random: RandomSource(seed: seed))
        try await time.clock.withAutoAdvance { try await body(time) }
        #expect(time.clock.pendingTimers == 0, "seed \(seed)")
    }

    var now: Duration { clock.elapsed }
    var events: [String] { recorded.value }

    var environment: ResilienceEnvironment {
        ResilienceEnvironment(clock: clock, random: random) { event, _ in
            recorded.update { $0.append(event.name) }
        }
    }

    func pipeline(@PolicyBuilder _ policies: () -> [any ResiliencePolicy]) -> Resilience {
        Resilience(environment: environment, policies)
    }

    func pass(_ duration: Duration) async throws {
        try await clock.sleep(for: duration)
    }

    /// Waits like a server that never answers.
    func stall() async throws {
        try await pass(.seconds(100_000))
    }

    func draw(_ range: ClosedRange<Int>) -> Int {
        var random = random
        return Int.random(in: range, using: &random)
    }

    /// Runs `body` and cancels it after `delay`.
    func cancel(after delay: Duration, _ body: @escaping @Sendable () async -> Void) async {
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await body() }
            group.addTask { try? await pass(delay) }
            await group.next()
            group.cancelAll()
        }
    }
}

/// Runs `count` child tasks and waits for all of them.
func concurrently(_ count: Int, _ body: @escaping @Sendable (Int) async throws -> Void) async throws
{
    try await withThrowingDiscardingTaskGroup { group in
        for index in 0..<count { group.addTask { try await body(index) } }
    }
}

/// Returns the ``ResilienceError`` that `body` throws, or `nil` if it throws another error or none.
func policyError(_ body: () async throws -> Void) async -> ResilienceError? {
    do {
        try await body()
        return nil
    } catch {
        return error as? ResilienceError
    }
}

extension Int {
    var ms: Duration { .milliseconds(self) }
}
