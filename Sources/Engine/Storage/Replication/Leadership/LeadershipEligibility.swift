internal import MartletModel

/// Decides whether a shard should lead groups, and moves leadership away from it when it is slow.
public final class LeadershipEligibility {
    private enum State {
        case eligible

        /// The shard was slow and has transferred its leaderships.
        ///
        /// It does so only once, so that leadership does not circle when all nodes are slow.
        case suspended

        /// The shard is fast again, but declines leadership until the tick to avoid flapping.
        case recovering(until: Tick)

        case shuttingDown
    }

    /// Slowness that recurs within a minute is likely to be contention that all nodes share.
    private static let recurrenceTicks = 1_200

    /// The `slowTicks` from which recurring slowness moves leaderships again.
    private static let recurringSlowTicksMin = 40

    private let context: ReplicationContext
    private let journal: JournalWriter
    private let transfers: LeadershipTransfers
    private var state = State.eligible

    /// Rises with each slow tick and falls with each other one.
    private var slowTicks = 0
    private var recurrenceEnd = Tick.zero

    init(_ context: ReplicationContext, journal: JournalWriter, transfers: LeadershipTransfers) {
        self.context = context
        self.journal = journal
        self.transfers = transfers
    }

    /// Whether the shard accepts leadership transfers.
    public var isEligible: Bool {
        guard case .eligible = state else { return false }
        return journal.impairment == nil
    }

    /// Declines all transfers from now on.
    ///
    /// Returns the result of `LeadershipTransfers.transferAll`.
    public func resignForShutdown() -> Bool {
        state = .shuttingDown
        return transfers.transferAll(reason: .shutdown)
    }

    /// `isStarved` says that this shard gets much less CPU time than another node does.
    func tick(isStarved: Bool) {
        let impairment = journal.impairment ?? (isStarved && !journal.isLoaded ? .cpuStarved : nil)
        if journal.isLagging { context.counters.diskLagTicks += 1 }
        if isStarved { context.counters.starvedTicks += 1 }
        let isSlow = impairment == .diskSlow || impairment == .cpuStarved
        slowTicks = min(max(0, slowTicks + (isSlow ? 1 : -1)), Self.recurringSlowTicksMin)
        let isRecurring = isSlow && context.tick < recurrenceEnd
        if isRecurring { recurrenceEnd = context.tick + Self.recurrenceTicks }
        let isBrief = isRecurring && slowTicks < Self.recurringSlowTicksMin
        switch (state, impairment) {
        case (.eligible, _) where isBrief: return
        case (.recovering, _) where isBrief, (.suspended, nil):
            state = .recovering(until: context.tick + ReplicationLimits.ticksUntilRecovered)
        case (.eligible, let reason?), (.recovering, let reason?):
            // A leader that finds no successor tries again at the next tick.
            if transfers.transferAll(reason: reason)
                || !context.replicas.contains(where: \.isLeader)
            {
                state = .suspended
                if isSlow { recurrenceEnd = context.tick + Self.recurrenceTicks }
            }
        case (.recovering(let end), nil) where context.tick >= end: state = .eligible
        case (.eligible, _), (.suspended, _), (.recovering, _), (.shuttingDown, _): return
        }
    }
}
