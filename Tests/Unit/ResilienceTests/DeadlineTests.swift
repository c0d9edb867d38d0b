import MartletResilience
import Testing

struct DeadlineTests {
    @Test func cancelsTheOperationAndReportsAnUnknownOutcome() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Deadline(100.ms) }
            let error = await policyError {
                try await resilience.run { _ in try await time.stall() }
            }
            #expect(error?.code == .deadlineExceeded)
            #expect(error?.isOutcomeUnknown == true)
            #expect(error?.underlying == nil)
            #expect(time.now == 100.ms)
            #expect(time.events == ["deadline_exceeded"])
        }
    }

    @Test func passesResultsAndErrorsThroughBeforeItExpires() async throws {
        try await VirtualTime.run { time in
            let resilience = time.pipeline { Deadline(100.ms) }
            let absent: Int? = try await resilience.run { _ in nil }
            #expect(absent == nil)
            await #expect(throws: Failure.permanent) {
                try await resilience.run { _ in throw Failure.permanent }
            }
            #expect(time.now == .zero)
        }
    }

    @Test func keepsAResultThatArrivesAfterCancellation() async throws {
        try await VirtualTime.run { time in
            let value = try await time.pipeline { Deadline(100.ms) }.run { _ in
                try? await time.stall()
                return "committed"
            }
            #expect(value == "committed")
        }
    }

    @Test func keepsTheClassificationOfTheInterruptedOperation() async throws {
        try await VirtualTime.run { time in
            let error = await policyError {
                try await time.pipeline { Deadline(100.ms) }.run { _ in
                    try? await time.stall()
                    throw Failure.notSent
                }
            }
            #expect(error?.isOutcomeUnknown == false)
            #expect(error?.underlying as? Failure == .notSent)
        }
    }

    @Test(arguments: [Idempotency.idempotent, .nonIdempotent])
    func anInterruptedRetryNamesItsReasonAndStaysUnknown(kind: Idempotency) async throws {
        try await VirtualTime.run { time in
            let resilience = Resilience.standard(
                timeout: .seconds(2),
                environment: time.environment
            )
            let error = await policyError {
                try await resilience.run(kind) {
                    if $0.attempt == 1 { throw Failure.notSent }
                    try await time.stall()
                }
            }
            #expect(error?.code == .deadlineExceeded && error?.isOutcomeUnknown == true)
            #expect(error?.earlierError as? Failure == .notSent && error?.underlying == nil)
            #expect(time.events == ["retry", "deadline_exceeded"])
        }
    }

    @Test(arguments: [(30, 30), (500, 60)])
    func aNestedCallGetsTheEarlierLimit(inner: Int, expected: Int) async throws {
        try await VirtualTime.run { time in
            let error = await policyError {
                try await time.pipeline { Deadline(100.ms) }.run { _ in
                    try await time.pass(40.ms)
                    try await time.pipeline { Deadline(inner.ms) }.run { _ in
                        #expect(Deadline.remaining == expected.ms)
                        try await time.stall()
                    }
                }
            }
            #expect(error?.code == .deadlineExceeded)
            #expect(time.now == (40 + expected).ms)
            #expect(time.events == ["deadline_exceeded"])
            #expect(Deadline.remaining == nil)
        }
    }

    @Test(arguments: [0, -1])
    func startsNothingWithoutTime(timeout: Int) async {
        let error = await policyError {
            try await Deadline(timeout.ms).run { _ in _ = Issue.record("started") }
        }
        #expect(error?.code == .deadlineExceeded)
        #expect(error?.isOutcomeUnknown == false)
    }

    @Test func theCallersCancellationIsNotATimeout() async throws {
        try await VirtualTime.run { time in
            await time.cancel(after: 10.ms) {
                await #expect(throws: CancellationError.self) {
                    try await time.pipeline { Deadline(100.ms) }.run { _ in try await time.stall() }
                }
            }
            #expect(time.now == 10.ms)
        }
    }

    @Test func anUnstructuredTaskIsNotBoundByAFinishedCall() async throws {
        let (callEnded, continuation) = AsyncStream.makeStream(of: Void.self)
        let task = try await Deadline(.seconds(3600)).run { _ in
            #expect(await Deadline.ignoringInherited { Deadline.remaining } == nil)
            return Task {
                for await _ in callEnded {}
                return Deadline.remaining
            }
        }
        continuation.finish()
        #expect(await task.value == nil)
    }

    @Test(arguments: [Idempotency.idempotent, .nonIdempotent])
    func theStandardPipelineInterruptsOnlyAttemptsThatItCanRetry(kind: Idempotency) async throws {
        try await VirtualTime.run { time in
            let attempt = try await Resilience.standard(environment: time.environment).run(kind) {
                if $0.attempt == 1 { try await time.pass(.seconds(5)) }
                return $0.attempt
            }
            #expect(attempt == (kind == .idempotent ? 2 : 1))
            #expect(time.events == (kind == .idempotent ? ["attempt_timed_out", "retry"] : []))
        }
    }
}
