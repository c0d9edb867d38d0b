/// The limits of the service, beside the `FlagLimits` of a definition; see docs/services/flags.md.
enum FlagSetLimits {
    /// The flag sets of one tenant, all of which a node keeps in memory while one is in use.
    static let setsMax = 100

    /// The history of one set, whose oldest versions are deleted beyond either limit.
    static let versionsMax = 100
    static let historyBytesMax = 8 << 20

    static let commentBytesMax = 512

    /// The body of a request for an evaluation.
    static let contextBytesMax = 64 << 10

    /// The steps that an evaluation may take on a shard's event loop.
    static let lookupStepsMax = 1_000

    /// How often a change is tried while other clients change the same set.
    static let changeAttempts = 10
}
