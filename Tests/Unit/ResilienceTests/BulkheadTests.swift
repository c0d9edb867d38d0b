import MartletResilience
import Testing

struct BulkheadTests {
    @Test func queuesInOrderAndRejectsTheRest() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Bulkhead(maxConcurrent: 2, maxQueued: 3) }
            try await concurrently(6) { index in
                let error = await policyError {
                    try await resilience.run { _ in
                        #expect(time.now == (index / 2 * 10).ms)
                        try await time.pass(10.ms)
                    }
                }
                #expect(error?.code == (index == 5 ? .bulkheadFull : nil))
            }
        }
    }

    @Test func aCallThatTimesOutInTheQueueLeavesItAndWasNotApplied() async throws {
        try await VirtualTime.run { time in
            let bulkhead = Bulkhead(maxConcurrent: 1, maxQueued: 1)
            async let holder: Void = time.pipeline { bulkhead }.run { _ in
                try await time.pass(99.ms)
            }
            try await time.pass(1.ms)
            let resilience = time.pipeline {
                Deadline(10.ms)
                bulkhead
            }
            let error = await policyError { try await resilience.run { _ in } }
            #expect(error?.code == .deadlineExceeded)
            #expect(error?.isOutcomeUnknown == false)
            #expect(bulkhead.running == 1 && bulkhead.queued == 0)
            #expect(time.events == ["deadline_exceeded"])
            try await holder
        }
    }

    @Test(arguments: [nil, Duration.seconds(5)])
    func maxWaitKeepsCallsSucceedingUnderSustainedOverload(maxWait: Duration?) async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline {
                Deadline(.seconds(10))
                Bulkhead(maxConcurrent: 2, maxQueued: 100, maxWait: maxWait)
            }
            let lateSuccesses = Shared(0)
            try await concurrently(240) { index in
                try await time.pass(250.ms * index)
                try? await resilience.run { _ in
                    try await time.pass(.seconds(1))
                    if (40...59).contains(time.now.components.seconds) {
                        lateSuccesses.update { $0 += 1 }
                    }
                }
            }
            #expect(lateSuccesses.value == (maxWait == nil ? 0 : 40))
        }
    }

    /// Runs on real threads, where a cancellation can race with the grant of a permit.
    @Test func racingCancellationsLoseNoPermit() async throws {
        let bulkhead = Bulkhead(maxConcurrent: 2, maxQueued: 100)
        let running = Shared(0)
        try await concurrently(8) { _ in
            for round in 0..<TestSize.scaled(1000) {
                await withTaskGroup(of: Void.self) { group in
                    group.addTask {
                        try? await bulkhead.run { _ in
                            running.update { $0 += 1 }
                            #expect(running.value <= 2)
                            await Task.yield()
                            running.update { $0 -= 1 }
                        }
                    }
                    for _ in 0..<round % 4 { await Task.yield() }
                    group.cancelAll()
                }
            }
        }
        #expect(bulkhead.running == 0 && bulkhead.queued == 0)
    }
}
