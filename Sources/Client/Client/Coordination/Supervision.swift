/// Runs `body` beside `monitors`, and returns its result.
///
/// If a monitor throws first, `body` is cancelled and awaited, and the monitor's error is thrown.
func supervise<Result: Sendable>(
    by monitors: [@Sendable () async throws -> Void],
    _ body: @escaping @Sendable () async throws -> Result
) async throws -> Result {
    try await withThrowingTaskGroup(of: Result?.self) { tasks in
        defer { tasks.cancelAll() }
        for monitor in monitors {
            tasks.addTask {
                do {
                    try await monitor()
                } catch {
                    // When the caller is cancelled, the body decides the outcome.
                    guard Task.isCancelled else { throw error }
                }
                return nil
            }
        }
        tasks.addTask { .some(try await body()) }
        while let outcome = try await tasks.next() {
            if let result = outcome { return result }
        }
        preconditionFailure("the body returns a result or throws")
    }
}
