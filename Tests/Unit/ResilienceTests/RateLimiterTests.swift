import MartletResilience
import Testing

struct RateLimiterTests {
    @Test func admitsABurstThenPacesThenRejects() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                RateLimiter(permits: 10, per: .seconds(1), burst: 3, maxQueued: 2)
            }
            for _ in 0..<2 {
                let start = time.now
                try await concurrently(6) { index in
                    let error = await policyError { try await resilience.run { _ in } }
                    #expect(time.now - start == [0, 0, 0, 100, 200, 0][index].ms)
                    #expect(error?.code == (index == 5 ? .rateLimited : nil))
                    #expect(error?.retryAfter == (index == 5 ? 300.ms : nil))
                }
                try await time.pass(.seconds(60))
            }
        }
    }

    @Test func doesNotWaitPastTheDeadline() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                Deadline(.seconds(1))
                RateLimiter(permits: 1, per: .seconds(3600), maxQueued: .max)
            }
            try await resilience.run { _ in }
            #expect(await policyError { try await resilience.run { _ in } }?.code == .rateLimited)
            #expect(time.now == .zero)
        }
    }

    @Test func aCancelledCallWastesNoPermit() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { RateLimiter(permits: 1, per: 100.ms, maxQueued: 1) }
            try await resilience.run { _ in }
            await time.cancel(after: 10.ms) { try? await resilience.run { _ in } }
            try await resilience.run { _ in }
            #expect(time.now == 100.ms)
        }
    }

    @Test(arguments: TestSize.seeds(20))
    func noIntervalHasMoreThanItsPermits(seed: UInt64) async throws {
        try await VirtualTime.run(seed: seed) { time in
            let burst = time.draw(1...5)
            let resilience = time.pipeline {
                RateLimiter(permits: 1, per: 10.ms, burst: burst, maxQueued: time.draw(1...8))
            }
            let recorded = Shared<[Duration]>([])
            try await concurrently(150) { _ in
                try await time.pass(time.draw(0...700).ms)
                await time.cancel(after: time.draw(1...80).ms) {
                    try? await resilience.run { _ in recorded.update { $0.append(time.now) } }
                }
            }
            let starts = recorded.value
            #expect(starts.count > 50)
            for (last, end) in starts.enumerated() {
                #expect(
                    (0..<last).allSatisfy { end - starts[$0] >= 10.ms * (last - $0 + 1 - burst) }
                )
            }
        }
    }
}
