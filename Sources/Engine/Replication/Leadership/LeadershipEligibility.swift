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

    private let context: ReplicationContext
    private let journal: JournalWriter
    private let transfers: LeadershipTransfers
    private var state = State.eligible

    init(_ context: ReplicationContext, journal: JournalWriter, transfers: LeadershipTransfers) {
        self.context = context
        self.journal = journal
        self.transfers = transfers
    }

    /// Whether the shard accepts leadership transfers.
    public var isEligible: Bool {
        guard case .eligible = state else { return false }
        return !journal.isSlow
    }

    /// Declines all transfers from now on.
    ///
    /// Returns the result of `LeadershipTransfers.transferAll`.
    public func resignForShutdown() -> Bool {
        state = .shuttingDown
        return transfers.transferAll()
    }

    /// `isStarved` says that this shard gets much less CPU time than another node does.
    func tick(isStarved: Bool) {
        let isSlow = journal.isSlow || isStarved
        switch state {
        case .eligible where isSlow, .recovering where isSlow:
            // A leader that finds no successor tries again at the next tick.
            if transfers.transferAll() || !context.replicas.contains(where: \.isLeader) {
                state = .suspended
            }
        case .suspended where !isSlow:
            state = .recovering(until: context.tick + ReplicationLimits.ticksUntilRecovered)
        case .recovering(let end) where context.tick >= end: state = .eligible
        case .eligible, .suspended, .recovering, .shuttingDown: return
        }
    }
}
