import MartletCheckers
import MartletEnvironment
import MartletResilience
import Testing

@testable import MartletSimulation

struct TaskSchedulerTests {
    private actor Journal {
        private(set) var entries: [Int] = []

        func append(_ entry: Int) async { await Runtime.task { entries.append(entry) }.value }
    }

    private struct Failure: Error { let attempt: Int }

    private static func wait(milliseconds: Int) async {
        _ = try? await Runtime.withTimeout(.milliseconds(milliseconds)) {
            let (stream, continuation) = AsyncStream.makeStream(of: Never.self)
            for await _ in stream {}
            continuation.finish()
        }
    }

    @discardableResult
    private func run(
        seed: UInt64 = 1,
        _ body: @escaping () async throws -> Void
    ) -> SimulationContext {
        let context = SimulationContext(SimulationOptions(seed: seed), narrate: nil)
        context.tasks.spawn(body)
        context.run {}
        context.unwindTasks()
        return context
    }

    @Test func theSeedDecidesTheOrderOfTasks() {
        func order(seed: UInt64) -> [Int] {
            var entries: [Int] = []
            run(seed: seed) {
                let journal = Journal()
                await withDiscardingTaskGroup { group in
                    for entry in 0..<20 {
                        group.addTask {
                            await Self.wait(milliseconds: Runtime.random(in: 1...3_600_000))
                            await journal.append(entry)
                        }
                    }
                }
                entries = await journal.entries
            }
            return entries
        }
        #expect(order(seed: 1).sorted() == Array(0..<20))
        #expect(order(seed: 1) == order(seed: 1))
        #expect(order(seed: 1) != order(seed: 2))
    }

    @Test func aCrashedTaskCleansUpOnlyAfterTheVerdict() {
        let context = SimulationContext(SimulationOptions(seed: 1), narrate: nil)
        var steps: [String] = []
        context.tasks.spawn {
            steps.append("began")
            defer { steps.append("cleaned up") }
            await Self.wait(milliseconds: 1_000)
            throw Failure(attempt: 1)
        }
        context.schedule(at: 500_000_000) { context.tasks.freeze() }
        context.run {}
        #expect(steps == ["began"])
        context.unwindTasks()
        #expect(steps == ["began", "cleaned up"])
        #expect(context.violation == nil)
    }

    @Test func aTaskThatIgnoresCancellationFailsTheSeed() {
        var pending: CheckedContinuation<Void, Never>?
        let context = run { await withCheckedContinuation { pending = $0 } }
        #expect(context.violation?.invariant == .orderlyStop)
        pending?.resume()
        #expect(context.tasks.unwind() == 0)
    }

    @Test(arguments: [(150, 9, 9, 4), (900, 2, 9, 2), (900, 9, 3, 3)])
    func retriesEndAtTheirFirstLimit(
        seconds: Int,
        attempts: Int,
        firstPermanent: Int,
        expected: Int
    ) {
        var (count, last) = (0, 0)
        func fail() throws(Failure) {
            count += 1
            throw Failure(attempt: count)
        }
        run {
            do throws(Failure) {
                try await Retry.run(
                    for: .seconds(seconds),
                    attempts: attempts,
                    backoff: .constant(.seconds(60)),
                    while: { (error: Failure) in error.attempt < firstPermanent },
                    fail
                )
            } catch {
                last = error.attempt
            }
        }
        #expect(last == expected)
    }
}
