/// The randomized election timeout (Raft §5.2), which a leader uses for its quorum checks.
struct ElectionTimer: Sendable {
    /// The minimum election timeout T.
    private let electionTicks: Int
    private var random: SeededRandom
    private var elapsedTicks = 0
    private var timeoutTicks = 0

    /// Creates a timer that has expired until its first `reset`.
    init(electionTicks: Int, seed: UInt64) {
        self.electionTicks = electionTicks
        random = SeededRandom(seed: seed)
    }

    var hasExpired: Bool { elapsedTicks >= timeoutTicks }
    var hasMinimumElapsed: Bool { elapsedTicks >= electionTicks }
    var isShortened: Bool { timeoutTicks < electionTicks }

    /// A seed for the timer that replaces this one.
    var nextSeed: UInt64 {
        var random = random
        return random.next()
    }

    mutating func tick() { elapsedTicks += 1 }

    /// Starts over with the same timeout.
    mutating func restart() { elapsedTicks = 0 }

    /// Starts over with a new timeout in [T, 2T) ticks; a sole voter waits only one tick.
    mutating func reset(isOnlyVoter: Bool) {
        elapsedTicks = 0
        timeoutTicks = isOnlyVoter ? 1 : electionTicks + Int(random.next() % UInt64(electionTicks))
    }

    mutating func shorten(to ticks: Int) { timeoutTicks = min(timeoutTicks, ticks) }

    /// Leaves only the random part of the timeout.
    mutating func skipMinimum() { elapsedTicks = electionTicks }
}
