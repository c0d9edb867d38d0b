public import MartletModel

/// A change of one share group's progress in a partition (KIP-932).
public struct ShareCommand: Sendable, Equatable {
    public enum Action: Sendable, Equatable {
        /// Starts the group at an offset, unless it has progress already.
        case initialize(Offset, stamp: UInt64)

        /// Locks for a member those of the offered records that are still available.
        case acquire(member: ByteSlice, [ShareSpan], ShareRules)

        /// Applies all of the acknowledgements, or none if the member does not hold one of the records.
        case acknowledge(member: ByteSlice, [ShareAcknowledgement], lockMilliseconds: Int32)

        /// Releases all records of a member whose session has ended.
        case releaseAll(member: ByteSlice)

        /// Finishes dead letters that have been written, or for which the group has no topic.
        case archive([Range<Offset>])

        /// Does only what every command does first: it ends the locks that have expired.
        case expire

        /// Restarts the group at an offset.
        case reset(Offset, stamp: UInt64)
        case delete(stamp: UInt64)
    }

    /// The group's stored ID.
    public let group: ByteSlice

    /// The epoch of the leader that proposed the command; in any other it is refused.
    public let epoch: LeaderEpoch
    public let action: Action

    public init(group: ByteSlice, epoch: LeaderEpoch, _ action: Action) {
        self.group = group
        self.epoch = epoch
        self.action = action
    }

    /// Whether the command has an offset that nodes below feature level 11 reject.
    public var hasHighOffsets: Bool {
        let highest: Offset? =
            switch action {
            case .initialize(let offset, _), .reset(let offset, _): offset
            case .acquire(_, let spans, _): spans.last?.offsets.upperBound
            case .acknowledge(_, let acknowledgements, _): acknowledgements.last?.offsets.upperBound
            case .archive(let ranges): ranges.last?.upperBound
            case .releaseAll, .expire, .delete: nil
            }
        return (highest ?? .zero).number > RecordLimits.producedOffsetMax
    }
}

/// The group settings that an acquisition depends on; they travel in the command, so replicas agree on them.
public struct ShareRules: Sendable, Equatable {
    /// `share.record.lock.duration.ms`.
    public var lockMilliseconds: Int32 = 30_000

    /// `share.delivery.count.limit`; nil for no limit, which needs `FeatureLevel.safeDefaults`.
    public var deliveryLimit: Int16? = ShareLimits.promptDeliveriesMax

    /// `share.partition.max.record.locks`: the most unfinished records of the group in one partition.
    public var locksMax: Int32 = 2_000

    public init() {}
}

/// Consecutive offsets that a leader has examined for an acquisition.
public struct ShareSpan: Sendable, Equatable {
    public var offsets: Range<Offset>

    /// False for control records, aborted records and offsets that compaction has removed.
    public let isDeliverable: Bool

    public init(_ offsets: Range<Offset>, isDeliverable: Bool) {
        self.offsets = offsets
        self.isDeliverable = isDeliverable
    }
}

/// A member's decision about consecutive records.
public struct ShareAcknowledgement: Sendable, Equatable {
    /// The numbers are Kafka's, and are on disk.
    public enum Kind: Int8, Sendable, CaseIterable {
        /// The member found no record at the offset.
        case gap = 0
        case accept = 1
        case release = 2
        case reject = 3

        /// Extends the lock (KIP-1222).
        case renew = 4
    }

    public var offsets: Range<Offset>
    public let kind: Kind

    public init(_ offsets: Range<Offset>, _ kind: Kind) {
        self.offsets = offsets
        self.kind = kind
    }
}

/// The effects of a share command that succeeded.
public struct ShareOutcome: Sendable, Equatable {
    /// The records that an acquisition has locked, in offset order.
    public internal(set) var acquired: [ShareRange] = []

    /// The number of records whose locks had expired.
    public internal(set) var expiredCount: Int64 = 0

    /// The number of undelivered offsets that were deleted from the log since the group's last command.
    public internal(set) var deletedCount: Int64 = 0
}

/// The reason why a share command had no effect.
public enum ShareRefusal: Error, Sendable, Equatable {
    /// The command reached the log under another leader than the one that proposed it.
    case leaderChanged

    /// The member does not hold one of the records, or the group has no progress in the partition.
    case notAcquired

    /// The partition has `ShareLimits.groupsPerPartitionMax` groups.
    case tooManyGroups

    /// The offset of a reset is after the high watermark.
    case offsetOutOfRange

    /// The coordinator has ordered a later reset, or the group has started again since.
    case outdated
}

extension Range<Offset> {
    /// The number of offsets in the range.
    public var length: Int64 { upperBound - lowerBound }
}
