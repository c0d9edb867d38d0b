internal import Synchronization

/// A percentile of the most recent latencies.
final class LatencyPercentile: Sendable {
    private static let maxSamples = 512

    /// The number of samples between updates, which spreads the cost of sorting.
    private static let updateInterval = 64

    private struct State {
        var value: Duration
        var samples: [Duration] = []
        var next = 0
    }

    private let fraction: Double
    private let state: Mutex<State>

    init(_ percentile: Double, initial: Duration) {
        precondition(percentile > 0 && percentile < 100, "percentile must be in (0, 100)")
        fraction = percentile / 100
        state = Mutex(State(value: initial))
    }

    var value: Duration { state.withLock { $0.value } }

    func add(_ latency: Duration) {
        state.withLock { state in
            if state.samples.count < Self.maxSamples {
                state.samples.append(latency)
            } else {
                state.samples[state.next] = latency
            }
            state.next = (state.next + 1) % Self.maxSamples
            guard state.next.isMultiple(of: Self.updateInterval) else { return }
            let rank = Int((fraction * Double(state.samples.count - 1)).rounded(.up))
            state.value = state.samples.sorted()[rank]
        }
    }
}
