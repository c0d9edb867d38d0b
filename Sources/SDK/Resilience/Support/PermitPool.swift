internal import Synchronization

/// A counting semaphore with an adjustable limit and a bounded first-in, first-out queue.
final class PermitPool: Sendable {
    private struct State {
        var limit: Int
        var inUse = 0

        /// Not empty only while `inUse >= limit`.
        var queue = WaiterHeap()
    }

    private enum Admission {
        case granted
        case queued(Waiter)
        case rejected
    }

    private let maxQueued: Int
    private let maxWait: Duration?
    private let state: Mutex<State>

    init(limit: Int, maxQueued: Int, maxWait: Duration? = nil) {
        precondition(maxQueued >= 0, "maxQueued must not be negative")
        self.maxQueued = maxQueued
        self.maxWait = maxWait
        state = Mutex(State(limit: limit))
    }

    var inUse: Int { state.withLock { $0.inUse } }
    var queued: Int { state.withLock { $0.queue.count } }

    /// Takes a permit, or throws: with `code` if it cannot wait, or because the task was cancelled.
    func acquire(for call: CallContext, orFailWith code: ResilienceError.Code) async throws {
        try Task.checkCancellation()
        switch admit() {
        case .granted:
            return
        case .rejected:
            throw call.reject(code)
        case .queued(let waiter):
            let isGranted: Bool
            if let maxWait {
                isGranted = try await call.clock.cancelling(at: call.clock.now + maxWait) {
                    await self.wait(waiter)
                }
            } else {
                isGranted = await wait(waiter)
            }
            if isGranted && !Task.isCancelled { return }
            if isGranted { release() }
            guard Task.isCancelled else { throw call.reject(code) }
            // Unlike a bare cancellation, this error tells the caller that nothing was applied.
            if let expired = TimeLimit.expired { throw call.reject(expired) }
            throw CancellationError()
        }
    }

    /// Returns a permit, and sets the limit to the result of `newLimit`, which runs under the lock.
    func release(newLimit: () -> Int? = { nil }) {
        let granted = state.withLock { state in
            state.inUse -= 1
            state.limit = newLimit() ?? state.limit
            let granted = state.queue.removeDue(limit: state.limit - state.inUse)
            state.inUse += granted.count
            return granted
        }
        for waiter in granted { waiter.finish(fired: true) }
    }

    /// Returns whether the waiter got a permit before the task was cancelled.
    private func wait(_ waiter: Waiter) async -> Bool {
        await withTaskCancellationHandler {
            await waiter.wait()
        } onCancel: {
            // A waiter that has left the queue is about to be granted its permit.
            if state.withLock({ $0.queue.remove(waiter) }) { waiter.finish(fired: false) }
        }
    }

    private func admit() -> Admission {
        state.withLock { state in
            guard state.inUse >= state.limit else {
                state.inUse += 1
                return .granted
            }
            guard state.queue.count < maxQueued else { return .rejected }
            let waiter = Waiter()
            state.queue.insert(waiter)
            return .queued(waiter)
        }
    }
}
