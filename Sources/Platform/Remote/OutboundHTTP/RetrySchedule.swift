public import MartletModel
public import NIOHTTP1

/// When a request is repeated after a transient failure: exponential backoff with jitter.
public struct RetrySchedule: Sendable {
    private let maxAttempts: Int
    private let window: Duration
    private let firstBackoff: Duration

    /// No attempt starts later than `window` after the first one.
    ///
    /// `firstBackoff` is the longest pause before the second attempt; it doubles for each later one.
    public init(maxAttempts: Int, window: Duration, firstBackoff: Duration = .milliseconds(100)) {
        self.maxAttempts = maxAttempts
        self.window = window
        self.firstBackoff = firstBackoff
    }

    /// Returns a random pause, so that clients that failed together do not retry together.
    ///
    /// Returns nil if no attempt should follow.
    public func backoff(afterAttempt attempt: Int, elapsed: Duration) -> Duration? {
        let pause = firstBackoff * (1 << (attempt - 1)) * Double.random(in: 0.25...1)
        return attempt < maxAttempts && elapsed + pause < window ? pause : nil
    }
}

extension OutboundResponse {
    /// Whether the status says that the same request may succeed later (RFC 9110, RFC 6585).
    public var asksForRetry: Bool {
        status == 408 || status == 429 || status >= 500 && status != 501
    }
}

extension OutboundClient {
    /// Repeats a request while the server is unreachable or its response `isTransient`.
    ///
    /// The result is that of the last attempt, and `timeout` applies to each one.
    public func send(
        _ method: HTTPMethod,
        to url: String,
        headers: HTTPHeaders,
        body: ByteSlice = .empty,
        maxBodyBytes: Int,
        timeout: Duration,
        retries: RetrySchedule,
        isTransient: @Sendable (OutboundResponse) -> Bool
    ) async throws(OutboundError) -> OutboundResponse {
        let start = ContinuousClock.now
        var attempt = 1
        while true {
            let result: Result<OutboundResponse, OutboundError>
            do throws(OutboundError) {
                let response = try await send(
                    method,
                    to: url,
                    headers: headers,
                    body: body,
                    maxBodyBytes: maxBodyBytes,
                    timeout: timeout
                )
                guard isTransient(response) else { return response }
                result = .success(response)
            } catch {
                guard error.kind == .unavailable else { throw error }
                result = .failure(error)
            }
            guard let pause = retries.backoff(afterAttempt: attempt, elapsed: .now - start),
                (try? await Task.sleep(for: pause)) != nil
            else { return try result.get() }
            attempt += 1
        }
    }
}
