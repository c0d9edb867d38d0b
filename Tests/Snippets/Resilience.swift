import MartletResilience

// The code of docs/sdk/resilience.md.
private enum ResilienceSnippets {
    static func pipeline(fetchPrice: @escaping @Sendable () async throws -> Int) async throws -> Int
    {
        let resilience = Resilience(environment: .init(name: "pricing")) {
            Fallback(for: Int.self) { _ in 100 }
            Deadline(.seconds(2))
            Retry(maxAttempts: 4)
            CircuitBreaker()
            AttemptTimeout(.milliseconds(300))
        }
        let price = try await resilience.run(.idempotent, name: "price") { _ in
            try await fetchPrice()
        }
        return price
    }

    struct HTTPError: ClassifiedError {
        var status: Int
        var retryAfter: Duration?

        var isRetryable: Bool { status == 429 || status >= 500 }
        var isOutcomeUnknown: Bool { status >= 500 && status != 503 }
    }

    static func virtualTime() async throws {
        let clock = ManualClock()
        let resilience = Resilience.standard(
            environment: .init(clock: clock, random: RandomSource(seed: 1))
        )
        try await clock.withAutoAdvance {
            try await resilience.run { call in
                if call.attempt == 1 { throw HTTPError(status: 429, retryAfter: .seconds(5)) }
            }
        }
        assert(clock.elapsed >= .seconds(5))
    }
}
