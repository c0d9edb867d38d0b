// The code of MartletResilience's catalog.
import MartletResilience

private func overview(fetchPrice: @escaping @Sendable () async throws -> Int) async throws -> Int {
    let resilience = Resilience {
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
