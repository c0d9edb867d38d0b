import MartletResilience
import Testing

struct PipelineTests {
    private struct Tracing: ResiliencePolicy {
        let name: String
        let trace: Shared<[String]>

        func execute<Value: Sendable>(
            _ call: CallContext,
            _ operation: @escaping @Sendable (CallContext) async throws -> Value
        ) async throws -> Value {
            trace.update { $0.append("\(name) in \(call.environment.name)") }
            return try await operation(call)
        }
    }

    @Test func policiesRunFromOuterToInnerInTheOuterEnvironment() async throws {
        let trace = Shared<[String]>([])
        let nested = Resilience(environment: .init(name: "nested")) {
            Tracing(name: "b", trace: trace)
        }
        let resilience = Resilience(environment: .init(name: "outer")) {
            Tracing(name: "a", trace: trace)
            nested
            Resilience.none
            for name in ["c", "d"] { Tracing(name: name, trace: trace) }
        }
        #expect(try await resilience.run(name: "get") { $0.name } == "get")
        #expect(trace.value == ["a", "b", "c", "d"].map { $0 + " in outer" })
    }

    @Test func aFallbackHandlesTheErrorsAndTypeThatItNames() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                Fallback(when: { $0 is ResilienceError }, { _ in "cached" })
                Deadline(10.ms)
            }
            let slow: @Sendable (CallContext) async throws -> String = { _ in
                try await time.stall()
                return "fresh"
            }
            let value = try await resilience.run(.idempotent, slow)
            #expect(value == "cached")
            await #expect(throws: Failure.permanent) {
                try await resilience.run { _ -> String in throw Failure.permanent }
            }
            let other = await policyError {
                try await resilience.run { _ in try await time.stall() }
            }
            #expect(other?.code == .deadlineExceeded)
        }
    }

    @Test func aFallbackDoesNotHideCancellation() async throws {
        try await VirtualTime.run { time in
            await time.cancel(after: 1.ms) {
                await #expect(throws: Failure.ambiguous) {
                    try await Fallback { _ in 0 }.run { _ -> Int in
                        try? await time.stall()
                        throw Failure.ambiguous
                    }
                }
            }
        }
    }

    @Test(arguments: TestSize.seeds(100))
    func anyOrderOfPoliciesIsSafeUnderFaultsAndCancellation(seed: UInt64) async throws {
        try await VirtualTime.run(seed: seed) { time in _ = try await Self.exercise(time) }
    }

    @Test func aSeedDeterminesTheRun() async throws {
        let runs = Shared<[[String]]>([])
        for _ in 0..<2 {
            try await VirtualTime.run(seed: 7) { time in
                let outcomes = try await Self.exercise(time)
                runs.update { $0.append(outcomes + time.events) }
            }
        }
        #expect(runs.value[0] == runs.value[1])
    }

    /// Makes calls through shuffled policies, checks the invariants, and returns the calls' outcomes.
    private static func exercise(_ time: VirtualTime) async throws -> [String] {
        let bulkhead = Bulkhead(maxConcurrent: 4, maxQueued: 4, maxWait: 30.ms)
        let limiter = AdaptiveLimiter(initialLimit: 5, maxQueued: 4)
        let policies: [any ResiliencePolicy] = [
            bulkhead, limiter, Deadline(200.ms), AttemptTimeout(60.ms), Hedge(after: 20.ms),
            Retry(maxAttempts: 3, backoff: .constant(20.ms, jitter: 1), budget: nil),
            CircuitBreaker(failureRate: 0.8, minimumCalls: 10, openDuration: 50.ms),
            RateLimiter(permits: 1, per: 15.ms, maxQueued: 4),
        ]
        var random = time.random
        let resilience = time.pipeline {
            for policy in policies.shuffled(using: &random) { policy }
        }
        let outcomes = Shared<[String]>([])
        try await concurrently(60) { index in
            try await time.pass(time.draw(0...1500).ms)
            await time.cancel(after: time.draw(1...300).ms) {
                let outcome = await call(
                    resilience,
                    index.isMultiple(of: 2) ? .idempotent : .nonIdempotent,
                    time
                )
                outcomes.update { $0.append("\(index) \(outcome) at \(time.now)") }
            }
        }
        #expect(bulkhead.running == 0 && bulkhead.queued == 0 && limiter.running == 0)
        return outcomes.value
    }

    private static func call(
        _ resilience: Resilience,
        _ idempotency: Idempotency,
        _ time: VirtualTime
    ) async -> String {
        let (applied, running) = (Shared(0), Shared(0))
        defer {
            #expect(running.value == 0, "an attempt outlived its call")
            if idempotency == .nonIdempotent { #expect(applied.value <= 1) }
        }
        do {
            try await resilience.run(idempotency) { _ in
                running.update { $0 += 1 }
                defer { running.update { $0 -= 1 } }
                if time.draw(0...3) == 0 {
                    throw time.draw(0...1) == 0 ? Failure.rejected : .notSent
                }
                applied.update { $0 += 1 }
                try await time.pass(time.draw(0...80).ms)
                if time.draw(0...3) == 0 { throw Failure.ambiguous }
            }
            #expect(applied.value >= 1)
            return "succeeded"
        } catch {
            if !ErrorClassification(error).isOutcomeUnknown { #expect(applied.value == 0) }
            return "\(error)"
        }
    }
}
