internal import MartletModel

/// Decides whether one journal of this node may take part in its groups (docs/design/membership.md).
///
/// A journal that was wiped or restored from an older copy has forgotten votes and acknowledgements, and
/// cannot know that. Peers can: they remember the highest batch that they have seen. After a start, a shard
/// therefore sends only heartbeats until enough peers have reported what they saw.
struct DiskRollbackGuard {
    private enum State {
        case unconfirmed(since: Tick?)

        /// A peer that returns later may still cause a rejection.
        case confirmed

        case rejected
    }

    /// The journal's watermark.
    ///
    /// Until it is confirmed it stays where recovery found it, so that new batches cannot hide lost ones.
    private(set) var watermark: DiskWatermark
    private var durableBatch: UInt64 = 0
    private var state: State

    /// The peers that have heard of this start and have seen nothing beyond this journal.
    private var witnesses: [NodeID] = []

    /// With an unknown `watermark`, the journal is trusted.
    init(watermark: DiskWatermark) {
        self.watermark = watermark
        state = watermark.isKnown ? .unconfirmed(since: nil) : .confirmed
    }

    var isConfirmed: Bool { if case .confirmed = state { true } else { false } }

    mutating func advance(to batch: UInt64) {
        durableBatch = max(durableBatch, batch)
        if isConfirmed { watermark.batch = max(watermark.batch, durableBatch) }
    }

    /// Compares what a peer has seen with the journal.
    ///
    /// Returns false if the journal has lost it.
    mutating func check(
        _ witnessed: DiskWatermark,
        by node: NodeID,
        isForCurrentStart: Bool
    ) -> Bool {
        guard watermark.isKnown else { return true }
        guard watermark.holds(witnessed) else {
            state = .rejected
            return false
        }
        if isForCurrentStart, !witnesses.contains(node) { witnesses.append(node) }
        return true
    }

    /// Confirms the journal once all other voters are witnesses, or after `patience` ticks a majority.
    ///
    /// Any witness counts for that majority, because the voters may have changed while the node was down.
    /// `members` vote only in other groups, and are awaited for `patience` like the voters.
    mutating func confirmIfPossible(
        at tick: Tick,
        voters: [NodeID],
        members: [NodeID] = [],
        own: NodeID,
        patience: Int
    ) {
        guard case .unconfirmed(let first) = state else { return }
        let since = first ?? tick
        state = .unconfirmed(since: since)
        let others = voters.filter { $0 != own }
        let hasAll = (others + members).allSatisfy { $0 == own || witnesses.contains($0) }
        let isMajority = witnesses.count + (others.count < voters.count ? 1 : 0) > voters.count / 2
        // A node that belongs to no group yet has nobody to ask, and nothing to acknowledge.
        guard hasAll || isMajority && tick >= since + patience, !others.isEmpty || voters == [own]
        else { return }
        state = .confirmed
        advance(to: durableBatch)
    }
}
