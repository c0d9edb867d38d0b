extension Duration {
    /// The duration in nanoseconds, clamped to the range of `Int64`.
    package var wholeNanoseconds: Int64 { Int64(clamping: exactAttoseconds / 1_000_000_000) }

    /// The duration in milliseconds, rounded toward zero and clamped to the range of `Int64`.
    package var wholeMilliseconds: Int64 {
        Int64(clamping: exactAttoseconds / 1_000_000_000_000_000)
    }

    /// The duration in seconds, rounded up.
    package var secondsRoundedUp: Int64 {
        components.seconds + (components.attoseconds > 0 ? 1 : 0)
    }

    private var exactAttoseconds: Int128 {
        Int128(components.seconds) * 1_000_000_000_000_000_000 + Int128(components.attoseconds)
    }
}
