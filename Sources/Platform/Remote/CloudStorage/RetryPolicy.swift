/// How long one request may take, and how often it is repeated after a transient failure.
struct RetryPolicy: Sendable {
    var maxAttempts = 7

    /// No attempt starts later than this after the first one.
    var retryWindow = Duration.seconds(45)

    /// The longest pause before the second attempt; it doubles for each later one.
    var firstBackoff = Duration.milliseconds(100)
    var connectTimeout = Duration.seconds(10)

    /// An attempt fails if no byte is sent or received for this long.
    var idleTimeout = Duration.seconds(30)

    /// An attempt, including the response's body, gets this long plus time for its payload.
    var baseTimeout = Duration.seconds(30)
    var minBytesPerSecond = 64 << 10

    /// The most time for a payload, which also applies if its size is unknown.
    var maxPayloadTimeout = Duration.seconds(600)

    func timeout(forBytes count: Int) -> Duration {
        baseTimeout + min(maxPayloadTimeout, .seconds(count / minBytesPerSecond))
    }

    var schedule: RetrySchedule {
        RetrySchedule(maxAttempts: maxAttempts, window: retryWindow, firstBackoff: firstBackoff)
    }
}
