internal import MartletEnvironment
internal import Synchronization

/// Runs the steps that must outlast a job's cancellation, but not its node's shutdown.
final class Cleanups: Sendable {
    /// Nil after `abort()`.
    private let tasks = Mutex<[Task<Void, Never>]?>([])

    /// Runs `body` even if the caller is cancelled, and cancels it after `limit`.
    func run(for limit: Duration, _ body: @escaping @Sendable () async -> Void) async {
        let task = Runtime.task { _ = try? await Runtime.withTimeout(limit, body) }
        if tasks.withLock({ $0?.append(task) == nil }) { task.cancel() }
        await task.value
        tasks.withLock { $0?.removeAll { $0 == task } }
    }

    /// Cancels the running steps, and all later ones.
    func abort() {
        for task in tasks.withLock({ $0.take() }) ?? [] { task.cancel() }
    }
}
