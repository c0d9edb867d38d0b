public import MartletModel

/// A kind of state that a partition keeps in memory, and that no flush frees.
public enum PartitionStateKind: Sendable, CaseIterable {
    case producers, abortedTransactions, shareGroups, shareRanges
}

extension Partition {
    /// An estimate of the state's memory, which takes constant time.
    public func memoryBytes(of kind: PartitionStateKind) -> Int {
        switch kind {
        case .producers: producers.count * Limits.producerBytes
        case .abortedTransactions: aborted.list.count * Limits.abortedTransactionBytes
        case .shareGroups: shares.count * Limits.shareGroupBytes
        case .shareRanges: shareRangeCount * Limits.shareRangeBytes
        }
    }

    /// Whether any command at `time` would forget a producer; without commands, none ever expires.
    public func wouldExpireProducers(at time: GroupTime) -> Bool {
        guard time >= nextProducerSweep, let oldest = producers.oldestUse else { return false }
        return oldest.number <= time.number - configuration.producerExpirationMilliseconds
    }
}
