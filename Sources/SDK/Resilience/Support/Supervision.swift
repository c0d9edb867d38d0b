/// Runs `body` beside `monitors`, and returns its result.
///
/// The caller's cancellation and deadline reach only `body`, which needs its lease until it has ended.
/// If a monitor throws first, `body` is cancelled and awaited, and the monitor's error is thrown.
package func supervise<Result: Sendable>(
    by monitors: [@Sendable () async throws -> Void],
    _ body: @escaping @Sendable () async throws -> Result
) async throws -> Result {
    let running = monitors.map { monitor in
        Task { try await Deadline.ignoringInherited { try await monitor() } }
    }
    return try await withThrowingTaskGroup(of: Result?.self) { tasks in
        for monitor in running {
            tasks.addTask {
                let outcome = await monitor.result
                // When the caller is cancelled or the body has ended, the body decides the outcome.
                if !Task.isCancelled, !monitor.isCancelled { try outcome.get() }
                return nil
            }
        }
        tasks.addTask {
            defer { for monitor in running { monitor.cancel() } }
            return .some(try await body())
        }
        while let outcome = try await tasks.next() {
            if let result = outcome { return result }
        }
        preconditionFailure("the body returns a result or throws")
    }
}
