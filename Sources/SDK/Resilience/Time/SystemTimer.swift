internal import Dispatch
internal import Synchronization

/// The timers of `ContinuousClock`, multiplexed onto one dispatch timer.
///
/// Nearly every deadline is cancelled, and a cancelled `Task.sleep` keeps its memory until it would
/// have ended. Here it costs a heap insertion and removal, and usually no system call.
final class SystemTimer: TimerScheduler {
    static let shared = SystemTimer()

    /// The longest time for which the dispatch timer is set, which keeps nanoseconds in range.
    private static let maxInterval = Duration.seconds(60)

    private struct State {
        let timer: any DispatchSourceTimer
        var waiters = WaiterHeap()

        /// When the dispatch timer fires: never later than the first waiter is due.
        var armedFor: Duration?
    }

    private let origin = ContinuousClock.now
    private let state: Mutex<State>

    private init() {
        let queue = DispatchQueue(label: "martlet.resilience.timer")
        state = Mutex(State(timer: DispatchSource.makeTimerSource(queue: queue)))
        state.withLock { state in
            state.timer.setEventHandler { @Sendable in self.fire() }
            state.timer.activate()
        }
    }

    var elapsed: Duration { origin.duration(to: .now) }

    func schedule(_ waiter: Waiter) {
        state.withLock { state in
            state.waiters.insert(waiter)
            if let armedFor = state.armedFor, armedFor <= waiter.due { return }
            arm(&state, for: waiter.due)
        }
    }

    func unschedule(_ waiter: Waiter) {
        state.withLock { _ = $0.waiters.remove(waiter) }
    }

    private func fire() {
        let due = state.withLock { state in
            let due = state.waiters.removeDue(at: elapsed)
            state.armedFor = nil
            if let next = state.waiters.first { arm(&state, for: next.due) }
            return due
        }
        for waiter in due { waiter.finish(fired: true) }
    }

    private func arm(_ state: inout State, for time: Duration) {
        let now = elapsed
        let interval = min(max(time - now, .zero), Self.maxInterval)
        state.armedFor = now + interval
        let nanoseconds = Int((interval / .nanoseconds(1)).rounded(.up))
        state.timer.schedule(deadline: .now() + .nanoseconds(nanoseconds))
    }
}
