public import MartletModel

/// A command in a coordinator group's Raft log.
public enum CoordinatorCommand: Sendable, Equatable {
    case commitOffsets(group: ByteSlice, [OffsetCommit])

    /// Stores a classic group after an assignment, a static member's return or the last departure.
    case storeGroup(ByteSlice, GroupRecord)

    /// Deletes groups and their offsets.
    case deleteGroups([ByteSlice])

    /// Deletes offsets of unsubscribed or deleted topics.
    case deleteOffsets(group: ByteSlice, [TopicPartition])

    /// Deletes the listed offsets if unused for `retention` milliseconds, then the group if it is
    /// unused.
    case expireOffsets(group: ByteSlice, [TopicPartition], retention: Int64)

    case changeConsumers(group: ByteSlice, ConsumerGroupChange)

    /// Stages offsets until their transaction ends.
    case pendOffsets(group: ByteSlice, OffsetsInTransaction)

    /// Commits or discards a transaction's staged offsets.
    case endOffsets(group: ByteSlice, OffsetsMarker)

    /// Reserves the next `count` producer IDs for the leader.
    case takeProducers(count: Int64)

    /// Stores a record if its version directly follows the stored one.
    case storeTransaction(ByteSlice, TransactionRecord)

    /// Deletes a transactional ID if it has been idle for `retention` milliseconds.
    case forgetTransaction(ByteSlice, retention: Int64)

    /// Deletes the producers' markers that are at least `retention` milliseconds old.
    case forgetProducers([ProducerID], retention: Int64)

    /// Persists the group time, so that the next leader continues from it.
    case advanceTime
}

/// Offsets that a producer commits for a group within its transaction.
public struct OffsetsInTransaction: Sendable, Equatable {
    public var producer: ProducerID
    public var epoch: ProducerEpoch
    public var commits: [OffsetCommit]

    /// The transaction's stamp when its coordinator verified the commit.
    public var stamp: TransactionStamp

    public init(
        producer: ProducerID,
        epoch: ProducerEpoch,
        commits: [OffsetCommit],
        stamp: TransactionStamp = .none
    ) {
        self.producer = producer
        self.epoch = epoch
        self.commits = commits
        self.stamp = stamp
    }

    /// Whether a marker with the given epoch and stamp fences these offsets.
    func isLate(behind epoch: ProducerEpoch, _ stamp: TransactionStamp) -> Bool {
        self.epoch < epoch || self.stamp != .none && self.stamp <= stamp
    }
}

/// A transaction's commit or abort marker for a group's offsets.
public struct OffsetsMarker: Sendable, Equatable {
    public var producer: ProducerID
    public var epoch: ProducerEpoch
    public var isCommitted: Bool

    /// The decision's stamp, which keeps a late or duplicate marker from ending a later
    /// transaction.
    public var stamp: TransactionStamp

    public init(
        producer: ProducerID,
        epoch: ProducerEpoch,
        isCommitted: Bool,
        stamp: TransactionStamp = .none
    ) {
        self.producer = producer
        self.epoch = epoch
        self.isCommitted = isCommitted
        self.stamp = stamp
    }
}
