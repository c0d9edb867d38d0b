public import MartletModel

/// The per-producer state that deduplicates batches and tracks transactions (KIP-98).
public struct ProducerState: Sendable, Equatable {
    public internal(set) var id: ProducerID
    public internal(set) var epoch: ProducerEpoch

    /// The last batches of this epoch, the newest last; none if only a marker brought the epoch.
    var kept: [KeptBatch] = []

    /// The group time of the last batch or marker.
    public internal(set) var lastUsed: GroupTime

    /// Milliseconds since 1970, of its last batch or marker; −1 if there was none.
    public internal(set) var lastTimestamp: Int64 = -1

    /// The coordinator epoch of the last marker, or −1 if there was none.
    public internal(set) var coordinatorEpoch: Int32 = -1

    /// The first offset of the transaction that it has open.
    public internal(set) var transactionStart: Offset?

    public internal(set) var lastMarker: LastMarker?

    /// Its last batch's last sequence; −1 if it has none in this epoch.
    public var lastSequence: Int32 { kept.last?.lastSequence ?? -1 }

    /// The base sequence expected of this epoch's next batch.
    var nextSequence: Int32 { kept.last.map { $0.lastSequence.sequence(after: 1) } ?? 0 }

    init(id: ProducerID, epoch: ProducerEpoch, lastUsed: GroupTime) {
        self.id = id
        self.epoch = epoch
        self.lastUsed = lastUsed
    }

    mutating func keep(_ batch: KeptBatch) {
        precondition(kept.count <= StreamLimits.batchesKeptPerProducer, "too many retained batches")
        if kept.count == StreamLimits.batchesKeptPerProducer { kept.removeFirst() }
        kept.append(batch)
    }
}

/// The batch metadata needed to recognize and answer a retry.
struct KeptBatch: Sendable, Equatable {
    var baseSequence: Int32
    var lastOffsetDelta: Int32
    var baseOffset: Offset
    var maxTimestamp: Int64

    var lastSequence: Int32 { baseSequence.sequence(after: lastOffsetDelta) }
}

public struct LastMarker: Sendable, Equatable {
    public var offset: Offset
    public var epoch: ProducerEpoch
    var stamp: UInt64
}
