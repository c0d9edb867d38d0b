import MartletResilience
import Testing

struct RetryTests {
    /// Makes a call whose attempts throw `errors` and then succeed, and returns when each started.
    private static func call(
        _ resilience: Resilience,
        _ idempotency: Idempotency = .idempotent,
        errors: [any Error]
    ) async -> (starts: [Duration], error: (any Error)?) {
        let starts = Shared<[Duration]>([])
        do {
            try await resilience.run(idempotency) { call in
                starts.update { $0.append(call.environment.clock.now) }
                if call.attempt <= errors.count { throw errors[call.attempt - 1] }
            }
            return (starts.value, nil)
        } catch {
            return (starts.value, error)
        }
    }

    @Test func backsOffUntilTheAttemptsAreSpent() async throws {
        try await VirtualTime.run { time in
            let backoff = Backoff.exponential(initial: 10.ms, maximum: 30.ms, jitter: 0)
            let resilience = time.pipeline { Retry(maxAttempts: 5, backoff: backoff) }
            let result = await Self.call(resilience, errors: (0..<9).map { _ in Failure.rejected })
            #expect(result.starts == [0, 10, 30, 60, 90].map(\.ms))
            #expect(result.error as? Failure == .rejected)
        }
    }

    @Test(arguments: [
        (Failure.rejected as any Error, 2, 2), (Failure.notSent, 2, 2), (Failure.ambiguous, 2, 1),
        (Failure.permanent, 1, 1), (UnclassifiedError(), 2, 1), (CancellationError(), 1, 1),
    ])
    func repeatsOnlyWhatIsSafe(error: any Error, idempotent: Int, other: Int) async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Retry() }
            #expect(await Self.call(resilience, errors: [error]).starts.count == idempotent)
            #expect(
                await Self.call(resilience, .nonIdempotent, errors: [error]).starts.count == other
            )
        }
    }

    @Test func usesTheGivenClassifier() async throws {
        try await VirtualTime.run { time in
            let retry = Retry { error in
                var classification = ErrorClassification(error)
                classification.isOutcomeUnknown = false
                return classification
            }
            let resilience = time.pipeline { retry }
            let result = await Self.call(resilience, .nonIdempotent, errors: [UnclassifiedError()])
            #expect(result.error == nil)
        }
    }

    @Test func waitsForRetryAfterUnlessItIsTooLong() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                Retry(backoff: .constant(5.ms), maxRetryAfter: 500.ms)
            }
            let errors = [500, -100, 501].map { Failure(retryAfter: $0.ms) }
            let result = await Self.call(resilience, errors: errors)
            #expect(result.starts == [0, 505, 510].map(\.ms))
            #expect(result.error as? Failure == errors[2])
        }
    }

    @Test func givesUpAtOnceWhenTheDelayWouldOutlastTheDeadline() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                Deadline(100.ms)
                Retry(backoff: .constant(60.ms))
            }
            let result = await Self.call(resilience, errors: [Failure.rejected, Failure.rejected])
            #expect(result.error as? Failure == .rejected)
            #expect(time.now == 60.ms)
        }
    }

    @Test func aLaterRejectionDoesNotHideAnUnknownOutcome() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Retry(maxAttempts: 2) }
            let result = await Self.call(resilience, errors: [Failure.ambiguous, Failure.notSent])
            #expect(result.error as? Failure == .ambiguous)
        }
    }

    @Test func onlyRequestsThatWereSentAreCharged() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Retry(budget: RetryBudget(minimumRetries: 1)) }
            let errors: [Failure] = [.notSent, .rejected, .notSent, .notSent, .rejected]
            #expect(await Self.call(resilience, errors: errors).starts.count == 5)
            #expect(time.events.last == "budget_exhausted")
        }
    }

    @Test func cancellationEndsTheBackoff() async throws {
        try await VirtualTime.run { time in
            await time.cancel(after: 10.ms) {
                let resilience = time.pipeline { Retry(backoff: .constant(100.ms)) }
                let result = await Self.call(resilience, errors: [Failure.rejected])
                #expect(result.starts.count == 1)
                #expect(result.error is CancellationError)
            }
            #expect(time.now == 10.ms)
        }
    }

    @Test func jitterIsSeededAndCoversItsRange() {
        func delays(seed: UInt64) -> [Duration] {
            let backoff = Backoff.exponential(initial: 50.ms, maximum: 900.ms, jitter: 0.5)
            let random = RandomSource(seed: seed)
            return (0..<500).map { _ in backoff.delay(beforeRetry: 3, using: random) }
        }
        let drawn = delays(seed: 1)
        #expect(drawn == delays(seed: 1))
        #expect(drawn != delays(seed: 2))
        #expect(drawn.allSatisfy { $0 >= 100.ms && $0 <= 200.ms })
        #expect(drawn.contains { $0 < 105.ms } && drawn.contains { $0 > 195.ms })
    }

    @Test(arguments: [(Int.min, 50), (0, 50), (1, 50), (6, 1600), (7, 2000), (Int.max, 2000)])
    func backoffAcceptsAnyRetryNumber(retry: Int, expected: Int) {
        let backoff = Backoff.exponential(initial: 50.ms, maximum: 2000.ms, jitter: 0)
        #expect(backoff.delay(beforeRetry: retry, using: RandomSource()) == expected.ms)
    }

    /// Compares the budget with lists of all calls and retries.
    @Test(arguments: TestSize.seeds(20))
    func theBudgetMatchesAModel(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let budget = RetryBudget(ratio: 0.25, minimumRetries: 3, window: 1000.ms)
        var (now, calls, retries) = (-5000, [Int](), [Int]())
        for step in 1...600 {
            now += Int.random(in: 0...(step.isMultiple(of: 150) ? 3000 : 30), using: &random)
            guard Bool.random(using: &random) else {
                budget.recordCall(at: now.ms)
                calls.append(now)
                continue
            }
            // An event that is between 1,000 and 1,100 ms old may or may not be counted.
            let fits = { (callAge: Int, retryAge: Int) in
                let earned = calls.count { now - $0 <= callAge } / 4
                return retries.count { now - $0 <= retryAge } < max(3, earned)
            }
            if budget.tryAcquire(at: now.ms) {
                #expect(fits(1100, 1000))
                retries.append(now)
            } else {
                #expect(!fits(1000, 1100))
            }
        }
    }
}
