internal import Synchronization

/// A limit on retries as a fraction of recent calls, which keeps retries from overloading a dependency.
///
/// Within any window, the budget allows `ratio` retries per call or `minimumRetries`, whichever is
/// more. Pass one budget to several policies to limit their sum.
public final class RetryBudget: Sendable {
    private struct State {
        var calls: SlidingCounter
        var retries: SlidingCounter
    }

    private let ratio: Double
    private let minimumRetries: Int
    private let state: Mutex<State>

    /// Creates a budget.
    ///
    /// - Parameters:
    ///   - ratio: The retries allowed per call, which must not be negative.
    ///   - minimumRetries: The retries allowed per window, however few calls there are.
    ///   - window: The time for which calls and retries are counted.
    public init(ratio: Double = 0.1, minimumRetries: Int = 20, window: Duration = .seconds(10)) {
        precondition(ratio >= 0, "ratio must not be negative")
        precondition(minimumRetries >= 0, "minimumRetries must not be negative")
        self.ratio = ratio
        self.minimumRetries = minimumRetries
        let counter = SlidingCounter(window: window)
        state = Mutex(State(calls: counter, retries: counter))
    }

    /// Counts a call's first attempt, for use in your own retry loop.
    ///
    /// - Parameter now: The current ``ResilienceClock/now``.
    public func recordCall(at now: Duration) {
        state.withLock { $0.calls.increment(at: now) }
    }

    /// Charges one retry if the budget allows it, for use in your own retry loop.
    ///
    /// - Parameter now: The current ``ResilienceClock/now``.
    /// - Returns: Whether the retry may be made.
    public func tryAcquire(at now: Duration) -> Bool {
        state.withLock { state in
            let retries = state.retries.count(at: now) + 1
            let earned = ratio * Double(state.calls.count(at: now))
            guard retries <= minimumRetries || Double(retries) <= earned else { return false }
            state.retries.increment(at: now)
            return true
        }
    }
}
