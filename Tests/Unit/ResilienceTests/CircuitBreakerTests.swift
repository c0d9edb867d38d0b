import MartletResilience
import Testing

struct CircuitBreakerTests {
    private struct Fixture {
        let time: VirtualTime
        let breaker: CircuitBreaker
        let resilience: Resilience

        init(_ time: VirtualTime, slowCallDuration: Duration? = nil) {
            let breaker = CircuitBreaker(
                minimumCalls: 4,
                probes: 2,
                slowCallDuration: slowCallDuration,
                isFailure: { !($0 is UnclassifiedError) }
            )
            self.time = time
            self.breaker = breaker
            resilience = time.pipeline {
                Deadline(.seconds(60))
                breaker
            }
        }

        @discardableResult
        func call(_ error: (any Error)? = nil, taking: Duration = .zero) async -> ResilienceError? {
            await policyError {
                try await resilience.run { _ in
                    try await time.pass(taking)
                    if let error { throw error }
                }
            }
        }

        func open() async {
            for _ in 0..<4 { await call(Failure.rejected) }
            #expect(breaker.state == .open)
        }
    }

    @Test func opensAtTheFailureRateAndClosesAfterItsProbes() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            for error in [nil, nil, nil, Failure.rejected, .ambiguous] { await fixture.call(error) }
            #expect(fixture.breaker.state == .closed)
            await fixture.call(Failure.notSent)
            try await time.pass(.seconds(2))
            let error = await fixture.call()
            #expect(error?.code == .circuitOpen)
            #expect(error?.retryAfter == .seconds(3))
            #expect(error?.wasSent == false)

            try await time.pass(.seconds(3))
            try await concurrently(3) { index in
                let error = await fixture.call(taking: 10.ms)
                #expect(error?.code == (index == 2 ? .circuitOpen : nil))
            }
            await fixture.call(Failure.rejected)
            let changes = ["open", "half_open", "closed"].map { "circuit_changed_to_" + $0 }
            #expect(time.events.filter { $0 != "circuit_open" } == changes)
        }
    }

    @Test func aFailedProbeOpensItAgain() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            await fixture.open()
            try await time.pass(.seconds(5))
            await fixture.call()
            await fixture.call(Failure.rejected)
            #expect(await fixture.call()?.retryAfter == .seconds(5))
        }
    }

    @Test func aCancelledProbeFreesItsSlot() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            await fixture.open()
            try await time.pass(.seconds(5))
            for _ in 0..<3 { await time.cancel(after: 1.ms) { await fixture.call(taking: 9.ms) } }
            #expect(fixture.breaker.state == .halfOpen)
            for _ in 0..<2 { await fixture.call() }
            #expect(fixture.breaker.state == .closed)
        }
    }

    @Test func aCallFromBeforeItOpenedIsNotAProbe() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            async let straggler = fixture.call(Failure.rejected, taking: .seconds(9))
            try await time.pass(1.ms)
            await fixture.open()
            try await time.pass(.seconds(5))
            await fixture.call()
            _ = await straggler
            #expect(fixture.breaker.state == .halfOpen)
        }
    }

    @Test func oldPermanentAndFilteredErrorsDoNotOpenIt() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            for _ in 0..<3 { await fixture.call(Failure.rejected) }
            try await time.pass(.seconds(11))
            await fixture.call(Failure.rejected)
            for _ in 0..<9 { await fixture.call(Failure.permanent) }
            for _ in 0..<19 { await fixture.call(UnclassifiedError()) }
            #expect(fixture.breaker.state == .closed)
        }
    }

    @Test func rejectionsByAnInnerPolicyDoNotOpenIt() async throws {
        try await VirtualTime.run { time in
            let breaker = CircuitBreaker(minimumCalls: 2)
            let resilience = time.pipeline {
                breaker
                RateLimiter(permits: 1, per: .seconds(1))
            }
            for _ in 0..<9 { try? await resilience.run { _ in } }
            #expect(breaker.state == .closed)
        }
    }

    @Test func anOuterDeadlineCountsAsAFailure() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time)
            try await concurrently(4) { _ in await fixture.call(taking: .seconds(61)) }
            #expect(fixture.breaker.state == .open)
        }
    }

    @Test func slowCallsCountAsFailures() async throws {
        try await VirtualTime.run { time in
            let fixture = Fixture(time, slowCallDuration: 100.ms)
            for latency in [99, 99, 100, 100] { await fixture.call(taking: latency.ms) }
            #expect(fixture.breaker.state == .open)
        }
    }
}
