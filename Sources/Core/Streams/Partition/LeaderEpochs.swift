public import MartletModel

/// The result of OffsetForLeaderEpoch (KIP-101, KIP-279).
public struct EpochEnd: Sendable, Equatable {
    /// The latest epoch with batches that is not later than the one asked for.
    public let epoch: LeaderEpoch

    /// The offset after the epoch's last batch.
    public let offset: Offset
}

/// The start offset of each leader epoch that has batches, in epoch order.
struct LeaderEpochs: Sendable {
    struct Start: Sendable, Equatable {
        var epoch: LeaderEpoch
        var offset: Offset
    }

    private(set) var starts: [Start] = []

    var latest: LeaderEpoch { starts.last?.epoch ?? .none }

    mutating func note(_ epoch: LeaderEpoch, at offset: Offset) {
        // Terms never decrease; if a snapshot disagrees, keep the higher epoch.
        guard epoch > latest else { return }
        if starts.count >= StreamLimits.leaderEpochsMax { starts.removeFirst(starts.count / 2) }
        starts.append(Start(epoch: epoch, offset: offset))
    }

    /// Returns the end of `epoch`, or nil if it is later than the leader's `current` epoch.
    ///
    /// An epoch older than all known ones ends at the first known start.
    func end(of epoch: LeaderEpoch, current: LeaderEpoch, logEnd end: Offset) -> EpochEnd? {
        guard epoch <= current else { return nil }
        guard epoch < current else { return EpochEnd(epoch: epoch, offset: end) }
        let next = starts.firstIndex { $0.epoch > epoch } ?? starts.count
        return EpochEnd(
            epoch: next > 0 ? starts[next - 1].epoch : epoch,
            offset: next < starts.count ? starts[next].offset : end
        )
    }

    /// Drops epochs that end before `offset` and raises the first start to it.
    mutating func forget(before offset: Offset) {
        let gone = starts.dropFirst().prefix { $0.offset <= offset }.count
        if gone > 0 { starts.removeFirst(gone) }
        if let first = starts.first, first.offset < offset { starts[0].offset = offset }
    }
}
