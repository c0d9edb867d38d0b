internal import MartletCPosix

/// The system's scheduler, as far as a thread may ask it for something.
public enum Scheduler {
    /// Has the calling thread get a core soon after it wakes, for moments at a time.
    ///
    /// For event loops and the journal: a put wakes them in turn, and each would wait, for some
    /// milliseconds, until whoever has the core has used up its slice.
    public static func hasten() { martlet_prefer_slice(SystemLimits.promptSliceNanoseconds) }
}
