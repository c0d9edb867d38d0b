public import MartletModel

/// The condition of the records in a replica's segments, or of the values in its value files.
///
/// Damage there does not affect the replica's log, term or vote (docs/design/streams.md).
public enum RecordCondition: Sendable, Equatable {
    case intact

    /// Some are damaged, and another replica or the object store may have them.
    case damaged

    /// Some are damaged, and every other source has answered that it lacks them.
    case lost
}

/// Damaged records, as operators know them.
public struct DamagedRecords: Sendable, Equatable {
    /// The topic's stored name, with its tenant's prefix.
    public let topic: String
    public let partition: Int
    public let offsets: Range<Offset>

    public init(topic: String, partition: Int, offsets: Range<Offset>) {
        self.topic = topic
        self.partition = partition
        self.offsets = offsets
    }

    /// The first and the last offset, as `martlet topic accept-loss` takes them.
    public var span: String { "\(offsets.lowerBound)-\(offsets.upperBound + -1)" }
}

/// The damaged values of one file; their keys stay out of the log.
public struct DamagedValues: Sendable, Equatable {
    public let count: Int
    public let firstRevision: Revision

    public init(count: Int, firstRevision: Revision) {
        self.count = count
        self.firstRevision = firstRevision
    }
}

/// What has become of damaged records or values.
public enum RecordRepairStep: Sendable, Equatable {
    case found, repaired

    /// No source has them.
    case lost

    /// Transaction markers have replaced them, as an operator asked.
    case abandoned
}
