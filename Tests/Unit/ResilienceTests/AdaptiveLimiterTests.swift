import MartletResilience
import Testing

struct AdaptiveLimiterTests {
    /// Keeps `callers` calls waiting on a server that has `workers` workers and a queue.
    ///
    /// Returns the server's utilization and its mean slowdown in the second half of the time.
    @discardableResult
    private static func load(
        _ limiter: AdaptiveLimiter,
        _ time: VirtualTime,
        callers: Int = 100,
        workers: Int,
        latency: Duration = .seconds(1),
        seconds: Int
    ) async throws -> (utilization: Double, slowdown: Double) {
        let resilience = time.pipeline { limiter }
        let server = time.pipeline { Bulkhead(maxConcurrent: workers, maxQueued: callers) }
        let half = Duration.seconds(seconds) / 2
        let measured = time.now + half..<time.now + half * 2
        let latencies = Shared<[Duration]>([])
        try await concurrently(callers) { _ in
            while time.now < measured.upperBound {
                try await resilience.run { _ in
                    let start = time.now
                    try await server.run { _ in
                        try await time.pass(latency * time.draw(80...120) / 100)
                    }
                    if measured.contains(start) { latencies.update { $0.append(time.now - start) } }
                }
            }
        }
        let work = latency * latencies.value.count
        return (work / (half * workers), latencies.value.reduce(.zero, +) / work)
    }

    @Test(arguments: TestSize.seeds(5))
    func followsTheCapacityUpAndDown(seed: UInt64) async throws {
        try await VirtualTime.run(seed: seed) { time in
            let limiter = AdaptiveLimiter(initialLimit: 4, maxQueued: 100)
            // A fixed limit would use a tenth of the first server, or slow the second twelvefold.
            for (workers, seconds) in [(40, 100), (8, 400)] {
                let result = try await Self.load(limiter, time, workers: workers, seconds: seconds)
                #expect(result.utilization > 0.8)
                #expect(result.slowdown < 2)
            }
            #expect(limiter.running == 0)
        }
    }

    @Test func recoversWhenTheServerBecomesSlowerForGood() async throws {
        try await VirtualTime.run { time in
            let limiter = AdaptiveLimiter(maxQueued: 100)
            try await Self.load(limiter, time, workers: 30, seconds: 20)
            let result = try await Self.load(
                limiter,
                time,
                workers: 30,
                latency: .seconds(3),
                seconds: 300
            )
            #expect(result.utilization > 0.7)
        }
    }

    @Test func doesNotGrowWhileUnused() async throws {
        try await VirtualTime.run { time in
            let limiter = AdaptiveLimiter(initialLimit: 20)
            try await Self.load(limiter, time, callers: 3, workers: 100, seconds: 60)
            #expect(limiter.limit == 20)
        }
    }

    @Test func failuresShrinkItToItsMinimumAndExcessCallsAreRejected() async throws {
        try await VirtualTime.run { time in
            let limiter = AdaptiveLimiter(initialLimit: 20, limits: 2...Int.max)
            let resilience = time.pipeline { limiter }
            for _ in 0..<200 { try? await resilience.run { _ in throw Failure.rejected } }
            #expect(limiter.limit == 2)
            try await concurrently(3) { index in
                let error = await policyError {
                    try await resilience.run { _ in try await time.pass(1.ms) }
                }
                #expect(error?.code == (index == 2 ? .concurrencyLimited : nil))
            }
        }
    }
}
