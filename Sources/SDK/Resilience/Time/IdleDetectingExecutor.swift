internal import Dispatch
internal import Synchronization

/// A task executor that runs one job at a time and calls a function whenever it has none left.
final class IdleDetectingExecutor: TaskExecutor {
    private let queue = DispatchQueue(label: "martlet.resilience.virtual-time")
    private let pendingJobs = Atomic(0)
    private let isDetecting = Atomic(true)
    private let onIdle: @Sendable () -> Bool

    /// Creates an executor that repeats `onIdle` until it enqueues a job or returns `false`.
    init(onIdle: @escaping @Sendable () -> Bool) {
        self.onIdle = onIdle
    }

    func stopDetecting() {
        isDetecting.store(false, ordering: .sequentiallyConsistent)
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        pendingJobs.add(1, ordering: .sequentiallyConsistent)
        queue.async {
            job.runSynchronously(on: self.asUnownedTaskExecutor())
            self.pendingJobs.subtract(1, ordering: .sequentiallyConsistent)
            while self.isIdle, self.onIdle() {}
        }
    }

    private var isIdle: Bool {
        guard isDetecting.load(ordering: .sequentiallyConsistent) else { return false }
        return pendingJobs.load(ordering: .sequentiallyConsistent) == 0
    }
}
