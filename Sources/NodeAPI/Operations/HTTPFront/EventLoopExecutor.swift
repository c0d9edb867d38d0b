internal import NIOCore

/// Runs a connection's task on its event loop, so that reading, writing and asking the shard wake no thread.
///
/// A switch between threads costs more than a whole health check.
final class EventLoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    init(_ loop: any EventLoop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
