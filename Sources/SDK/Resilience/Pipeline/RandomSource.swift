internal import Synchronization

/// A thread-safe, seedable random number generator for jitter.
///
/// Copies draw from one SplitMix64 sequence. It is not suitable for cryptography.
public struct RandomSource: RandomNumberGenerator, Sendable {
    private final class State: Sendable {
        let counter: Atomic<UInt64>

        init(seed: UInt64) { counter = Atomic(seed) }
    }

    private let state: State

    /// Creates a generator.
    ///
    /// - Parameter seed: The value that determines the sequence. The default is random.
    public init(seed: UInt64 = .random(in: .min ... .max)) {
        state = State(seed: seed)
    }

    /// Advances the sequence.
    ///
    /// - Returns: 64 uniformly distributed bits.
    public func next() -> UInt64 {
        var bits = state.counter.wrappingAdd(0x9E37_79B9_7F4A_7C15, ordering: .relaxed).newValue
        bits = (bits ^ (bits >> 30)) &* 0xBF58_476D_1CE4_E5B9
        bits = (bits ^ (bits >> 27)) &* 0x94D0_49BB_1331_11EB
        return bits ^ (bits >> 31)
    }
}
