/// The delays between attempts: exponential growth up to a maximum, with random jitter.
public struct Backoff: Sendable, Hashable {
    private let initial: Duration
    private let maximum: Duration
    private let multiplier: Double
    private let jitter: Double

    /// A random delay of up to 50 ms, a bound that doubles with each retry until it reaches 2 s.
    public static let standard = exponential(initial: .milliseconds(50), maximum: .seconds(2))

    /// Creates an exponential backoff.
    ///
    /// - Parameters:
    ///   - initial: The longest delay before the first retry, which must not be negative.
    ///   - maximum: The longest delay before any retry, which must not be negative.
    ///   - multiplier: The growth per retry, at least 1.
    ///   - jitter: The fraction of each delay that is random, from 0 (none) to 1 (full jitter).
    /// - Returns: The backoff.
    public static func exponential(
        initial: Duration,
        maximum: Duration,
        multiplier: Double = 2,
        jitter: Double = 1
    ) -> Backoff {
        precondition(initial >= .zero && maximum >= .zero, "delays must not be negative")
        precondition(multiplier >= 1, "multiplier must be at least 1")
        precondition((0...1).contains(jitter), "jitter must be between 0 and 1")
        return Backoff(initial: initial, maximum: maximum, multiplier: multiplier, jitter: jitter)
    }

    /// Creates a backoff that does not grow.
    ///
    /// - Parameters:
    ///   - delay: The longest delay before each retry, which must not be negative.
    ///   - jitter: The fraction of each delay that is random, from 0 (none) to 1 (full jitter).
    /// - Returns: The backoff.
    public static func constant(_ delay: Duration, jitter: Double = 0) -> Backoff {
        exponential(initial: delay, maximum: delay, multiplier: 1, jitter: jitter)
    }

    /// Draws the delay before a retry.
    ///
    /// - Parameters:
    ///   - retry: The retry's number, starting at 1.
    ///   - random: The source of jitter.
    /// - Returns: A delay between zero and the maximum.
    public func delay(beforeRetry retry: Int, using random: RandomSource) -> Duration {
        let bound = bound(beforeRetry: retry)
        guard jitter > 0 else { return bound }
        var random = random
        return max(.zero, bound - bound * (jitter * Double.random(in: 0..<1, using: &random)))
    }

    private func bound(beforeRetry retry: Int) -> Duration {
        guard initial > .zero else { return .zero }
        // Exponentiation by squaring; an overflow gives infinity, which selects the maximum.
        var (growth, base, exponent) = (1.0, multiplier, max(retry, 1) - 1)
        while exponent > 0 {
            if exponent & 1 == 1 { growth *= base }
            base *= base
            exponent >>= 1
        }
        return growth < maximum / initial ? initial * growth : maximum
    }
}
