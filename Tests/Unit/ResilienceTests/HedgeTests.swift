import MartletResilience
import Testing

struct HedgeTests {
    /// Makes a call whose requests end as scripted, and returns the number of the one that won.
    private static func call(
        _ hedge: Hedge,
        _ time: VirtualTime,
        _ idempotency: Idempotency = .idempotent,
        _ script: [(latency: Int, error: Failure?)]
    ) async throws -> Int {
        try await time.pipeline { hedge }.run(idempotency) { call in
            try await time.pass(script[call.hedge].latency.ms)
            if let error = script[call.hedge].error { throw error }
            return call.hedge
        }
    }

    @Test(arguments: [([9], 0, 9), ([15, 99], 0, 15), ([99, 5], 1, 15), ([99, 99, 50], 2, 70)])
    func theFirstAnswerWins(latencies: [Int], winner: Int, elapsed: Int) async throws {
        try await VirtualTime.run { time in
            let hedge = Hedge(after: 10.ms, maxHedges: 2)
            let won = try await Self.call(hedge, time, .idempotent, latencies.map { ($0, nil) })
            #expect(won == winner)
            #expect(time.now == elapsed.ms)
            #expect(time.events.count == latencies.count - 1)
        }
    }

    @Test func aNonIdempotentCallIsNotHedged() async throws {
        try await VirtualTime.run { time in
            let won = try await Self.call(
                Hedge(after: 10.ms),
                time,
                .nonIdempotent,
                [(99, nil), (1, nil)]
            )
            #expect(won == 0)
        }
    }

    @Test func aTransientErrorWaitsForTheOtherRequest() async throws {
        try await VirtualTime.run { time in
            let hedge = Hedge(after: 10.ms)
            let won = try await Self.call(hedge, time, .idempotent, [(99, nil), (1, .rejected)])
            #expect(won == 0)
            await #expect(throws: Failure.ambiguous) {
                try await Self.call(hedge, time, .idempotent, [(20, .ambiguous), (50, .rejected)])
            }
            await #expect(throws: Failure.permanent) {
                try await Self.call(hedge, time, .idempotent, [(99, nil), (1, .permanent)])
            }
        }
    }

    @Test func theBudgetLimitsHedging() async throws {
        try await VirtualTime.run { time in
            let hedge = Hedge(after: 10.ms, budget: RetryBudget(ratio: 0.1, minimumRetries: 0))
            try await concurrently(50) { _ in
                _ = try await Self.call(hedge, time, .idempotent, [(99, nil), (1, nil)])
            }
            #expect(time.events.count { $0 == "hedge" } == 5)
        }
    }

    @Test func cancellationStartsNoFurtherRequest() async throws {
        try await VirtualTime.run { time in
            await time.cancel(after: 5.ms) {
                await #expect(throws: CancellationError.self) {
                    try await Self.call(
                        Hedge(after: 10.ms),
                        time,
                        .idempotent,
                        [(99, nil), (1, nil)]
                    )
                }
            }
            #expect(time.events == [])
        }
    }

    @Test func theDelayFollowsThePercentile() async throws {
        try await VirtualTime.run { time in
            let hedge = Hedge(afterPercentile: 90, initialDelay: .seconds(1))
            for base in [500, 0] {
                for index in 0..<512 {
                    let latency = base + index * 37 % 100
                    _ = try await Self.call(
                        hedge,
                        time,
                        .idempotent,
                        [(latency, nil), (latency, nil)]
                    )
                }
                #expect(((base + 88).ms...(base + 92).ms).contains(hedge.currentDelay))
            }
        }
    }
}
