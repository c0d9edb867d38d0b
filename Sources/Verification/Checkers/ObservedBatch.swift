public import MartletModel

/// A batch of a partition's log, as whoever looks at a replica sees it.
public struct ObservedBatch: Sendable, Equatable {
    public var baseOffset: Offset
    public var lastOffset: Offset
    public var leaderEpoch: LeaderEpoch
    public var producer: ProducerID

    /// Of the bytes that its producer sent.
    public var contentHash: UInt32
    public var content: Content

    /// One by one; none of a marker.
    public var records: [ObservedRecord]

    public enum Content: Sendable, Equatable {
        /// Records that a client has numbered, from `first` on.
        ///
        /// A source is a producer's life, or one transaction: it numbers its records in each partition
        /// from 0 on, and each is to be there once.
        case records(source: UInt64, first: UInt64, isTransactional: Bool)

        /// The end of the producer's transaction.
        case marker(isCommitted: Bool)
    }

    public init(
        baseOffset: Offset,
        lastOffset: Offset,
        leaderEpoch: LeaderEpoch,
        producer: ProducerID,
        contentHash: UInt32,
        content: Content,
        records: [ObservedRecord] = []
    ) {
        self.baseOffset = baseOffset
        self.lastOffset = lastOffset
        self.leaderEpoch = leaderEpoch
        self.producer = producer
        self.contentHash = contentHash
        self.content = content
        self.records = records
    }

    var count: UInt64 { UInt64(lastOffset.number - baseOffset.number) + 1 }

    /// Whether this is what a compaction has left of `whole`, or all of it.
    func isLeft(of whole: ObservedBatch) -> Bool {
        guard self != whole else { return true }
        var rest = whole
        rest.contentHash = contentHash
        rest.records = records
        return self == rest && !records.isEmpty && records.allSatisfy(whole.records.contains)
    }
}

/// A record of a topic with keys.
public struct ObservedRecord: Sendable, Equatable {
    public var offset: Offset

    /// The key's hash; nil if it has none.
    public var key: UInt32?

    /// Whether it deletes its key.
    public var isTombstone: Bool

    /// Of all that its producer wrote.
    public var contentHash: UInt32

    /// Milliseconds since 1970.
    public var timestamp: Int64

    public init(
        offset: Offset,
        key: UInt32?,
        isTombstone: Bool,
        contentHash: UInt32,
        timestamp: Int64 = 0
    ) {
        self.timestamp = timestamp
        self.offset = offset
        self.key = key
        self.isTombstone = isTombstone
        self.contentHash = contentHash
    }
}
