internal import Synchronization

/// A one-shot signal for one task, which waits for a time or for a permit.
final class Waiter: Sendable {
    private enum State {
        case pending
        case suspended(CheckedContinuation<Bool, Never>)
        case finished(fired: Bool)
    }

    /// The time at which it is due.
    ///
    /// Waiters for permits all have zero, so they are served in order.
    let due: Duration

    /// Its position in a heap, or -1; the lock that guards the heap orders all accesses.
    let heapIndex = Atomic(-1)

    private let state = Mutex(State.pending)

    init(due: Duration = .zero) {
        self.due = due
    }

    /// Waits for ``finish(fired:)`` and returns its argument, even if the task is cancelled.
    func wait() async -> Bool {
        await withCheckedContinuation { continuation in
            let fired: Bool? = state.withLock { state in
                if case .finished(let fired) = state { return fired }
                state = .suspended(continuation)
                return nil
            }
            if let fired { continuation.resume(returning: fired) }
        }
    }

    /// Ends the wait; only the first call has an effect.
    ///
    /// Do not hold a lock: resuming takes the task's lock, under which cancellation handlers run.
    func finish(fired: Bool) {
        let continuation: CheckedContinuation<Bool, Never>? = state.withLock { state in
            switch state {
            case .finished:
                return nil
            case .pending:
                state = .finished(fired: fired)
                return nil
            case .suspended(let continuation):
                state = .finished(fired: fired)
                return continuation
            }
        }
        continuation?.resume(returning: fired)
    }
}
