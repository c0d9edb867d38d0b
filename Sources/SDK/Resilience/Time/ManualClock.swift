internal import Synchronization

/// A clock for tests, which moves only when it is advanced.
///
/// Call ``advance(by:)`` to move it step by step, or run a test inside ``withAutoAdvance(_:)``.
public final class ManualClock: Clock, Sendable {
    /// A point in a ``ManualClock``'s time.
    public struct Instant: InstantProtocol {
        /// The time since the clock was created.
        public var offset: Swift.Duration

        /// Returns the instant that is `duration` later.
        public func advanced(by duration: Swift.Duration) -> Instant {
            Instant(offset: offset + duration)
        }

        /// Returns the time from this instant to `other`.
        public func duration(to other: Instant) -> Swift.Duration { other.offset - offset }

        /// Returns whether the first instant is earlier than the second.
        public static func < (left: Instant, right: Instant) -> Bool { left.offset < right.offset }
    }

    private struct State {
        var elapsed = Swift.Duration.zero
        var waiters = WaiterHeap()
    }

    private let state = Mutex(State())

    /// Creates a clock at time zero.
    public init() {}

    /// The current instant.
    public var now: Instant { Instant(offset: elapsed) }

    /// The time since the clock was created.
    public var elapsed: Swift.Duration { state.withLock { $0.elapsed } }

    /// Zero: the clock represents any duration exactly.
    public var minimumResolution: Swift.Duration { .zero }

    /// The number of sleeps and time limits that are waiting for the clock.
    public var pendingTimers: Int { state.withLock { $0.waiters.count } }

    /// Suspends the task until the clock reaches an instant.
    ///
    /// - Parameters:
    ///   - deadline: The instant to wait for.
    ///   - tolerance: Ignored.
    /// - Throws: `CancellationError` if the task is cancelled.
    public func sleep(until deadline: Instant, tolerance: Swift.Duration? = nil) async throws {
        try await wait(until: deadline.offset)
    }

    /// Moves the clock forward and resumes the tasks that are due, without waiting for them to run.
    ///
    /// - Parameter duration: The time to add, which must not be negative.
    public func advance(by duration: Swift.Duration) {
        precondition(duration >= .zero, "a clock cannot go backward")
        let due = state.withLock { state in
            state.elapsed += duration
            return state.waiters.removeDue(at: state.elapsed)
        }
        for waiter in due { waiter.finish(fired: true) }
    }

    /// Runs a function in virtual time: whenever all of its tasks wait, the clock jumps to the next timer.
    ///
    /// The function and its child tasks run one at a time, in a repeatable order. Unstructured tasks,
    /// the main actor and real I/O are not tracked, so the clock does not wait for them.
    ///
    /// - Parameter body: The test.
    /// - Returns: The result of `body`.
    /// - Throws: The error of `body`.
    public func withAutoAdvance<Value: Sendable>(
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        let executor = IdleDetectingExecutor { self.fireNextTimer() }
        return try await withThrowingTaskGroup(of: Value.self) { group in
            group.addTask(executorPreference: executor) {
                defer { executor.stopDetecting() }
                return try await body()
            }
            guard let value = try await group.next() else {
                preconditionFailure("the group has one task")
            }
            return value
        }
    }

    /// Jumps to the earliest timer and fires it, or returns `false` if there is none.
    private func fireNextTimer() -> Bool {
        let next: Waiter? = state.withLock { state in
            guard let next = state.waiters.first else { return nil }
            state.waiters.remove(next)
            state.elapsed = max(state.elapsed, next.due)
            return next
        }
        next?.finish(fired: true)
        return next != nil
    }
}

extension ManualClock: TimerScheduler {
    func schedule(_ waiter: Waiter) {
        let isDue = state.withLock { state in
            guard waiter.due > state.elapsed else { return true }
            state.waiters.insert(waiter)
            return false
        }
        if isDue { waiter.finish(fired: true) }
    }

    func unschedule(_ waiter: Waiter) {
        state.withLock { _ = $0.waiters.remove(waiter) }
    }
}
