internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKafkaWire

/// Repeats requests that fail because a node is down or a leader is changing.
enum Failover {
    private static let interval = Duration.milliseconds(100)

    /// Calls `body` until it succeeds, fails permanently, or `seconds` have passed.
    ///
    /// A write whose response was lost may be applied twice.
    static func retry<Value>(
        for seconds: Int64,
        onRetry: () -> Void = {},
        _ body: () async throws -> Value
    ) async throws -> Value {
        // `Retry.run` would cost a measurable part of each request.
        let deadline = Uptime.now + UInt64(seconds) * 1_000_000_000
        while true {
            do {
                return try await body()
            } catch {
                guard isTransient(error), Uptime.now < deadline, await pause() else { throw error }
                onRetry()
            }
        }
    }

    /// Waits before another attempt, and returns false if the task is cancelled.
    static func pause() async -> Bool { (try? await Task.sleep(for: interval)) != nil }

    static func isTransient(_ error: any Error) -> Bool {
        if let error = error as? ClientError { return error.isTransient }
        switch error as? KafkaClientError {
        // This includes an unknown topic: a node may not have applied its creation yet.
        case .refused(let code, _): return code.isRetriable
        case .connectionFailed, .unreachable, .timedOut, .connectionLost: return true
        case .loginRequired, .invalidResponse, nil: return false
        }
    }

    static func isDenial(_ error: any Error) -> Bool {
        if case .refused(.topicAuthorizationFailed, _) = error as? KafkaClientError { return true }
        return (error as? ClientError)?.reason == .permissionDenied
    }

    /// A short description by which errors are counted.
    static func reason(_ error: any Error) -> String {
        if case .connectionFailed = error as? ClientError { return "no connection" }
        switch error as? KafkaClientError {
        case .refused(let code, _): return "\(code)"
        case .connectionFailed: return "no connection"
        case .timedOut: return "the request timed out"
        case .connectionLost: return "the connection was lost"
        case .unreachable, .loginRequired, .invalidResponse, nil: return "\(error)"
        }
    }
}
