import MartletModel
import Testing

@testable import MartletStorage

@Suite struct BatchPolicyTests {
    private struct Outcome {
        var batches: [Int] = []
        var longestWait: UInt64 = 0
    }

    /// Runs a leader whose batches commit after `latency`; a client sends again 10 after its answer.
    private func run(
        arrivals: [UInt64],
        repeats: Bool,
        latency: UInt64 = 100,
        bounds: BatchPolicy.Bounds = .streams
    ) -> Outcome {
        var (policy, outcome) = (BatchPolicy(), Outcome())
        var log = BatchPolicy.Log(committed: .zero, written: .zero, last: .zero)
        var (arrivals, commits) = (arrivals, [UInt64: LogIndex]())
        var waitingSince: UInt64?
        for now in UInt64(0)..<5_000 {
            if let index = commits[now] {
                if repeats { arrivals += (0..<index - log.committed).map { now + 10 + UInt64($0) } }
                log.committed = index
            }
            log.last = log.last + arrivals.count { $0 == now }
            if log.last > log.written { waitingSince = waitingSince ?? now }
            guard policy.deadline(for: log, at: Instant(now), delayMax: 300, within: bounds) == nil,
                let since = waitingSince.take()
            else { continue }
            outcome.batches.append(log.last - log.written)
            outcome.longestWait = max(outcome.longestWait, now - since)
            log.written = log.last
            commits[now + latency] = log.last
        }
        return outcome
    }

    @Test(arguments: [BatchPolicy.Bounds.streams, .keys])
    func aLoneClientNeverWaits(bounds: BatchPolicy.Bounds) {
        let outcome = run(arrivals: [0], repeats: true, bounds: bounds)
        #expect(outcome.longestWait == 0 && outcome.batches.count == 46)
    }

    @Test(arguments: [BatchPolicy.Bounds.streams, .keys])
    func clientsThatWaitForAnswersEndUpInOneBatchAndLoseLittleTime(bounds: BatchPolicy.Bounds) {
        let outcome = run(arrivals: [0, 25, 50, 75], repeats: true, bounds: bounds)
        #expect(outcome.batches.suffix(30).allSatisfy { $0 == 4 })
        #expect(outcome.batches.reduce(0, +) >= 4 * 42)
    }

    @Test(arguments: [UInt64(100), 1_000])
    func aSteadyStreamIsBatchedWithinTheLimit(latency: UInt64) {
        let outcome = run(arrivals: (0..<100).map { $0 * 50 }, repeats: false, latency: latency)
        #expect(outcome.batches.suffix(8).allSatisfy { $0 >= 3 })
        #expect(outcome.longestWait <= min(2 * latency, 300))
    }

    @Test func aSteadyStreamOfKeysFillsLargerBatches() {
        let outcome = run(arrivals: (0..<100).map { $0 * 50 }, repeats: false, bounds: .keys)
        #expect(outcome.batches.dropLast().suffix(3).allSatisfy { $0 >= 7 })
        #expect(outcome.longestWait <= 400)
    }
}
