internal import MartletEnvironment

extension Retry {
    /// Repeats an idempotent operation on the caller's actor, with the time and randomness of `Runtime`.
    ///
    /// - Parameters:
    ///   - period: The time after which a failure is final, or `nil` for no limit.
    ///   - attempts: The most attempts, including the first.
    ///   - backoff: The delays between attempts.
    ///   - shouldRetry: Whether an error is transient. It may also prepare the next attempt.
    ///   - operation: One attempt, which is not interrupted at the end of `period`.
    /// - Returns: The first successful attempt's result.
    /// - Throws: The last attempt's error, also if the task is cancelled.
    package static func run<Value, Failure: Error>(
        for period: Duration? = nil,
        attempts: Int = .max,
        backoff: Backoff = .standard,
        while shouldRetry: (Failure) async -> Bool,
        _ operation: () async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let deadline = period.map { Runtime.now + $0 }
        var failures = 0
        while true {
            do throws(Failure) {
                return try await operation()
            } catch {
                failures += 1
                if let deadline, Runtime.now >= deadline { throw error }
                guard failures < attempts, !Task.isCancelled, await shouldRetry(error) else {
                    throw error
                }
                let jitter = RandomSource(seed: Runtime.Generator().next())
                let delay = backoff.delay(beforeRetry: failures, using: jitter)
                guard (try? await Runtime.sleep(for: delay)) != nil else { throw error }
            }
        }
    }
}
