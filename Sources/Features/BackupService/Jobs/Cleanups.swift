internal import Synchronization

/// Runs the steps that must outlast a job's cancellation, but not its node's shutdown.
final class Cleanups: Sendable {
    /// Nil after `abort()`.
    private let tasks = Mutex<Set<Task<Void, Never>>?>([])

    /// Runs `body` even if the caller is cancelled, and cancels it after `limit`.
    func run(for limit: Duration, _ body: @escaping @Sendable () async -> Void) async {
        let task = Task { await body() }
        if tasks.withLock({ $0?.insert(task) == nil }) { task.cancel() }
        let timer = Task {
            try? await Task.sleep(for: limit)
            task.cancel()
        }
        await task.value
        timer.cancel()
        tasks.withLock { _ = $0?.remove(task) }
    }

    /// Cancels the running steps, and all later ones.
    func abort() {
        for task in tasks.withLock({ $0.take() }) ?? [] { task.cancel() }
    }
}
