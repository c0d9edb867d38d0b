public import MartletEnvironment
public import MartletModel

/// A monotonic clock and a wall clock that move only when a test sets them.
public final class ManualClock: Clock, WallClock {
    public var now = Instant(1_000_000_000)
    public var milliseconds: Int64 = 1_700_000_000_000

    public init() {}
}
