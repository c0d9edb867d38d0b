public import MartletModel

/// A kind of state that a partition keeps in memory, and that no flush frees.
public enum PartitionStateKind: Sendable, CaseIterable {
    case producers, shareGroups

    /// It includes the open transactions, whose aborts cannot be rejected.
    case abortedTransactions

    /// Share groups' unfinished records, each of which an acknowledgement can give a range of its own.
    case shareRecords

    /// The memory that is counted for one item.
    public var itemBytes: Int {
        switch self {
        case .producers: StreamLimits.producerBytes
        case .abortedTransactions: StreamLimits.abortedTransactionBytes
        case .shareGroups: StreamLimits.shareGroupBytes
        case .shareRecords: StreamLimits.shareRangeBytes
        }
    }
}

extension Partition {
    /// An estimate of the memory that the state can take without further admission, in constant time.
    public func memoryBytes(of kind: PartitionStateKind) -> Int {
        let count =
            switch kind {
            case .producers: producers.count
            case .abortedTransactions: aborted.list.count + open.list.count
            case .shareGroups: shares.count
            case .shareRecords: Int(shareRecordCount)
            }
        return count * kind.itemBytes
    }

    /// Whether any command at `time` would forget a producer; without commands, none ever expires.
    public func wouldExpireProducers(at time: GroupTime) -> Bool {
        guard time >= nextProducerSweep, let oldest = producers.oldestUse else { return false }
        return oldest.number <= time.number - configuration.producerExpirationMilliseconds
    }
}
