/// The algorithm of ``AdaptiveLimiter``, a variant of the gradient limit of Netflix's concurrency-limits.
///
/// After each round of calls the limit becomes `limit × gradient + √limit`, where the gradient is
/// `tolerance × baseline / latency` clamped to 0.5...1, and the baseline is the lowest mean latency of
/// any round.
struct GradientLimit {
    struct Sample {
        var start: Duration
        var end: Duration

        /// The number of calls that were running at the start, including this one.
        var concurrency: Int
        var signal: HealthSignal
    }

    private struct Round {
        /// Calls that started earlier ran under the previous limit, and are ignored.
        var start: Duration?
        var successes = 0
        var failures = 0
        var totalLatency = Duration.zero
        var peakConcurrency = 0
    }

    private static let minSamplesPerRound = 10
    private static let maxFailureRate = 0.1
    private static let failureDecrease = 0.75

    /// The age after which a baseline that holds the limit down is measured again.
    private static let baselineLifetime = Duration.seconds(30)

    private let range: ClosedRange<Double>
    private let tolerance: Double
    private var estimate: Double
    private var baseline: (latency: Duration, measuredAt: Duration)?
    private var round = Round()

    init(initial: Int, range: ClosedRange<Int>, tolerance: Double) {
        let ceiling = Double(Int32.max)
        self.range = min(Double(range.lowerBound), ceiling)...min(Double(range.upperBound), ceiling)
        self.tolerance = tolerance
        estimate = min(max(Double(initial), self.range.lowerBound), self.range.upperBound)
    }

    var limit: Int { Int(estimate) }

    /// Records a finished call, and returns the new limit if it changed.
    mutating func add(_ sample: Sample) -> Int? {
        guard sample.start >= round.start ?? sample.start else { return nil }
        switch sample.signal {
        case .inconclusive:
            return nil
        case .unhealthy:
            round.failures += 1
        case .healthy:
            round.successes += 1
            round.totalLatency += sample.end - sample.start
        }
        round.peakConcurrency = max(round.peakConcurrency, sample.concurrency)
        let previous = limit
        guard round.successes + round.failures >= max(previous, Self.minSamplesPerRound) else {
            return nil
        }
        estimate = min(max(nextEstimate(at: sample.end), range.lowerBound), range.upperBound)
        round = Round(start: sample.end)
        return limit == previous ? nil : limit
    }

    private mutating func nextEstimate(at now: Duration) -> Double {
        let failureRate = Double(round.failures) / Double(round.successes + round.failures)
        guard failureRate <= Self.maxFailureRate else { return estimate * Self.failureDecrease }

        let latency = round.totalLatency / round.successes
        var best = baseline ?? (latency, now)
        if latency <= best.latency { best = (latency, now) }
        baseline = best
        let gradient = latency > .zero ? max(0.5, tolerance * (best.latency / latency)) : 1

        // With most of the limit unused, latency says nothing about whether the limit is right.
        guard Double(round.peakConcurrency) >= estimate / 2 else { return estimate }
        if gradient < 1, now - best.measuredAt >= Self.baselineLifetime {
            // The dependency may have become slower for good. A much lower limit drains its queue,
            // so the next round measures the latency without queueing.
            baseline = nil
            return estimate / 3
        }
        return estimate * min(gradient, 1) + estimate.squareRoot()
    }
}
