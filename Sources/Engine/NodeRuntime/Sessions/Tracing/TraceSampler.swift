public import MartletFormats

/// Decides which requests are traced, as OpenTelemetry's built-in samplers do.
public struct TraceSampler: Sendable, Equatable {
    /// The last 7 bytes of a trace ID are random (W3C Trace Context, level 2).
    private static let randomRange: UInt64 = 1 << 56

    /// A trace is sampled if its random part is at least this, so all nodes decide alike.
    private let threshold: UInt64
    private let followsParent: Bool

    /// Creates a sampler.
    ///
    /// - Parameters:
    ///   - ratio: The share of traces to sample, from 0 to 1.
    ///   - followsParent: Whether a caller's sampled flag decides instead, if there is a caller's span.
    public init(ratio: Double, followsParent: Bool) {
        precondition((0...1).contains(ratio), "the ratio must be between 0 and 1")
        threshold = Self.randomRange - UInt64(ratio * Double(Self.randomRange))
        self.followsParent = followsParent
    }

    public func samples(_ parent: TraceParent) -> Bool {
        followsParent ? parent.isSampled : samples(randomBits: parent.trace.low)
    }

    /// Whether a new trace is sampled whose ID ends with these bits.
    public func samples(randomBits: UInt64) -> Bool { randomBits % Self.randomRange >= threshold }
}
