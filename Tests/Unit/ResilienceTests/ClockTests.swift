import Testing

@testable import MartletResilience

struct ClockTests {
    /// A clock that the library does not know, like that of another test library.
    private struct ThirdPartyClock: Clock {
        let clock: ManualClock

        var now: ManualClock.Instant { clock.now }
        var minimumResolution: Duration { .zero }

        func sleep(until deadline: ManualClock.Instant, tolerance: Duration?) async throws {
            try await clock.sleep(until: deadline)
        }
    }

    @Test func policiesRunOnAnyClock() async throws {
        try await VirtualTime.run { time in
            let clock = ThirdPartyClock(clock: time.clock)
            let resilience = Resilience(environment: .init(clock: clock)) {
                Retry(backoff: .constant(5.ms))
                AttemptTimeout(10.ms)
            }
            try await resilience.run(.idempotent) { if $0.attempt < 3 { try await time.stall() } }
            #expect(time.now == 30.ms)
            #expect(ResilienceClock(clock).now == resilience.environment.clock.now)
        }
    }

    @Test func aManualClockWakesOnlyWhatIsDue() async throws {
        let clock = ManualClock()
        async let early: Void = clock.sleep(for: 10.ms)
        async let late: Void = clock.sleep(for: 20.ms)
        while clock.pendingTimers < 2 { await Task.yield() }
        clock.advance(by: 19.ms)
        try await early
        #expect(clock.pendingTimers == 1)
        clock.advance(by: 1.ms)
        try await late
        #expect(clock.now.offset == 20.ms)
    }

    /// The inner limit must move the shared timer forward from the outer one, which never expires.
    @Test func theSystemTimerFiresAndNeverEarly() async throws {
        let resilience = Resilience {
            Deadline(.seconds(Int64.max))
            AttemptTimeout(5.ms)
        }
        let start = ContinuousClock.now
        try await concurrently(20) { _ in
            let error = await policyError {
                try await resilience.run {
                    try await $0.environment.clock.sleep(for: .seconds(3600))
                }
            }
            #expect(error?.code == .attemptTimedOut)
            #expect(start.duration(to: .now) >= 5.ms)
        }
    }

    @Test(arguments: TestSize.seeds(20))
    func theHeapMatchesASortedArray(seed: UInt64) {
        var random = RandomSource(seed: seed)
        var (heap, model) = (WaiterHeap(), [Waiter]())
        for _ in 0..<1000 {
            switch Int.random(in: 0..<10, using: &random) {
            case 0:
                let due = heap.removeDue(at: 20.ms, limit: 2)
                #expect(
                    due.map(ObjectIdentifier.init)
                        == model.prefix(2).filter { $0.due <= 20.ms }.map(ObjectIdentifier.init)
                )
                model.removeFirst(due.count)
            case 1...3:
                guard let index = model.indices.randomElement(using: &random) else { continue }
                let waiter = model.remove(at: index)
                let removals = [heap.remove(waiter), heap.remove(waiter)]
                #expect(removals == [true, false])
            default:
                let waiter = Waiter(due: Int.random(in: 0..<40, using: &random).ms)
                heap.insert(waiter)
                model.insert(waiter, at: model.count { $0.due <= waiter.due })
            }
        }
        #expect(
            heap.removeDue(at: 40.ms).map(ObjectIdentifier.init) == model.map(ObjectIdentifier.init)
        )
    }
}
