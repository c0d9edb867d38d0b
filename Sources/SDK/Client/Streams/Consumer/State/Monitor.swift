internal import MartletResilience
internal import Synchronization

/// State behind a lock, with conditions that tasks can wait for.
final class Monitor<State: Sendable>: Sendable {
    private struct Waiter: Sendable {
        let id: Int
        let isReady: @Sendable (State) -> Bool
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct Storage: Sendable {
        var state: State
        var waiters: [Waiter] = []
    }

    private let storage: Mutex<Storage>
    private let lastWaiterID = Atomic(0)

    init(_ state: State) { storage = Mutex(Storage(state: state)) }

    func read<Value: Sendable>(_ body: (State) throws -> Value) rethrows -> Value {
        try storage.withLock { try body($0.state) }
    }

    /// Changes the state, and resumes the tasks whose conditions now hold.
    @discardableResult
    func update<Value: Sendable>(_ body: (inout State) throws -> Value) rethrows -> Value {
        var ready: [CheckedContinuation<Void, Never>] = []
        defer { for continuation in ready { continuation.resume() } }
        return try storage.withLock { storage in
            defer {
                for index in storage.waiters.indices.reversed()
                where storage.waiters[index].isReady(storage.state) {
                    ready.append(storage.waiters.remove(at: index).continuation)
                }
            }
            return try body(&storage.state)
        }
    }

    /// Returns once the condition has held, or throws `CancellationError`.
    ///
    /// Another task may have changed the state again by then.
    func wait(until isReady: @escaping @Sendable (State) -> Bool) async throws {
        let id = lastWaiterID.add(1, ordering: .relaxed).newValue
        await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
                let isWaiting = storage.withLock { storage in
                    guard !Task.isCancelled, !isReady(storage.state) else { return false }
                    storage.waiters.append(
                        Waiter(id: id, isReady: isReady, continuation: continuation)
                    )
                    return true
                }
                if !isWaiting { continuation.resume() }
            }
        } onCancel: {
            let waiter = storage.withLock { storage in
                storage.waiters.firstIndex { $0.id == id }.map { storage.waiters.remove(at: $0) }
            }
            waiter?.continuation.resume()
        }
        try Task.checkCancellation()
    }

    /// Waits until the condition holds or `duration` has passed.
    func wait(
        atMost duration: Duration,
        on clock: ResilienceClock,
        until isReady: @escaping @Sendable (State) -> Bool
    ) async throws {
        guard !read(isReady) else { return }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask { try await self.wait(until: isReady) }
            tasks.addTask { try await clock.sleep(for: duration) }
            defer { tasks.cancelAll() }
            try await tasks.next()
        }
    }
}
