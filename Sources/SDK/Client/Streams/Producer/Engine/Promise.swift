internal import Synchronization

/// A value that is set once, and that any number of tasks can wait for.
final class Promise<Value: Sendable>: Sendable {
    private struct State {
        var value: Value?
        var lastTicket = 0
        var waiters: [Int: CheckedContinuation<Value?, Never>] = [:]
    }

    private let state = Mutex(State())

    /// Sets the value, unless it is set already, and resumes the waiting tasks.
    func fulfill(_ value: Value) {
        let waiters: [Int: CheckedContinuation<Value?, Never>] = state.withLock { state in
            guard case .none = state.value else { return [:] }
            state.value = .some(value)
            return exchange(&state.waiters, with: [:])
        }
        for waiter in waiters.values { waiter.resume(returning: .some(value)) }
    }

    /// Returns the value, or throws `CancellationError` if the task is cancelled before it is set.
    func wait() async throws -> Value {
        let (known, ticket) = state.withLock { state in
            state.lastTicket += 1
            return (state.value, state.lastTicket)
        }
        if let known { return known }
        let value: Value? = await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                let (isWaiting, value) = state.withLock { state -> (Bool, Value?) in
                    guard case .none = state.value, !Task.isCancelled else {
                        return (false, state.value)
                    }
                    state.waiters[ticket] = waiter
                    return (true, .none)
                }
                if !isWaiting { waiter.resume(returning: value) }
            }
        } onCancel: {
            state.withLock { $0.waiters.removeValue(forKey: ticket) }?.resume(returning: .none)
        }
        guard let value else { throw CancellationError() }
        return value
    }
}
