extension TestCluster {
    private static let pollInterval = Duration.milliseconds(20)

    /// Polls a condition until it is true; an error that it throws counts as false.
    ///
    /// - Parameters:
    ///   - description: What is awaited, for the error message.
    ///   - timeout: How long to keep trying.
    ///   - condition: The check, which is repeated every 20 ms.
    /// - Throws: ``TestClusterError`` with the condition's last error after `timeout`, or `CancellationError`.
    public static func waitUntil(
        _ description: String,
        timeout: Duration = .seconds(60),
        _ condition: () async throws -> Bool
    ) async throws {
        _ = try await waitFor(description, timeout: timeout) { try await condition() ? true : nil }
    }

    /// Returns the first value of `attempt` that is not nil.
    static func waitFor<Value>(
        _ description: String,
        timeout: Duration = .seconds(60),
        _ attempt: () async throws -> Value?
    ) async throws -> Value {
        let deadline = ContinuousClock.now + timeout
        while true {
            // One more attempt begins after the deadline, in case the process was stalled until then.
            let isLast = ContinuousClock.now >= deadline
            var detail = ""
            do {
                if let value = try await attempt() { return value }
            } catch {
                detail = "; last error: \(error)"
            }
            try Task.checkCancellation()
            guard !isLast else {
                let message = "timed out after \(timeout) waiting for \(description)\(detail)"
                throw TestClusterError(.timedOut, message)
            }
            try await Task.sleep(for: pollInterval)
        }
    }
}
