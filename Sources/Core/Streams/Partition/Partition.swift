public import MartletModel

/// The replicated state machine of one topic partition; copying is O(1).
///
/// Replicas apply the same commands in order and so assign the same offsets. Only the amount of log
/// held in memory differs between them (`release`).
public struct Partition: Sendable {
    public internal(set) var configuration: PartitionConfiguration

    /// The first offset that may be read; it only rises.
    public internal(set) var logStartOffset = Offset.zero

    /// The offset after the last record; only committed entries are applied, so it is also the log
    /// end.
    public internal(set) var highWatermark = Offset.zero

    /// The latest group time applied from the log; it never decreases.
    public internal(set) var time = GroupTime.zero

    /// Whether the partition is being filled from another log, or was.
    public internal(set) var imports = PartitionImportState.unused

    /// The records in the object store.
    public internal(set) var remote = RemoteLog()

    public internal(set) var timeline = AppendTimeline()

    var log = BatchLog()
    var producers = ProducerTable()
    var open = OpenTransactions()
    var aborted = AbortedTransactions()
    var epochs = LeaderEpochs()
    var compactions = CompactionHistory()

    /// The progress of share groups, by their stored IDs.
    var shares: [ByteSlice: SharePartition] = [:]

    /// The unfinished records of all `shares`.
    var shareRecordCount: Int64 = 0

    /// The time of the next scan for expired producers.
    var nextProducerSweep = GroupTime.zero

    /// The earliest time at which a producer can be evicted; a cache that snapshots omit.
    var noRoomForProducersBefore = GroupTime.zero

    public init(_ configuration: PartitionConfiguration = PartitionConfiguration()) {
        self.configuration = configuration
    }

    /// The offset below which all transactions are decided (KIP-98); it never decreases.
    public var lastStableOffset: Offset {
        max(logStartOffset, open.first?.firstOffset ?? highWatermark)
    }

    /// The first offset in memory; earlier batches are in segments.
    public var memoryStartOffset: Offset { log.firstOffset ?? highWatermark }

    /// The size of the batches in memory.
    public var byteCount: Int { log.byteCount }

    /// Returns the size of the in-memory batches from `offset` on, rounded up to whole chunks.
    public func byteCount(from offset: Offset) -> Int { log.byteCount(from: offset) }

    /// The epoch of the last batch.
    public var latestEpoch: LeaderEpoch { epochs.latest }

    /// Returns the exclusive end of the offsets visible under `isolation`.
    public func end(for isolation: Isolation) -> Offset {
        switch isolation {
        case .readUncommitted: highWatermark
        case .readCommitted: lastStableOffset
        }
    }

    /// Where `epoch` ends, `current` being the leader's own; nil if it is later than that:
    /// UNKNOWN_LEADER_EPOCH.
    ///
    /// An imported partition takes a later epoch for one of its source. Its consumers then keep their
    /// positions, where a reset would skip records.
    public func end(of epoch: LeaderEpoch, current: LeaderEpoch) -> EpochEnd? {
        let epoch = imports == .unused ? epoch : min(epoch, current)
        return epochs.end(of: epoch, current: current, logEnd: highWatermark)
    }

    /// Applies a command that the group's log holds, under its entry's term and time.
    public mutating func apply(
        _ command: PartitionCommand,
        epoch: LeaderEpoch,
        at time: GroupTime
    ) -> Result<PartitionResponse, PartitionRefusal> {
        switch command {
        case .appendGuarded(let batch, let marker):
            append(batch, epoch: epoch, at: time, ifLastMarkerIs: .some(marker))
                .map { .appended($0) }
        case .writeMarker(let marker):
            write(marker, epoch: epoch, at: time).map { .markerWritten($0) }
        case .deleteRecords(let offset):
            deleteRecords(before: offset, at: time).map { .recordsDeleted(logStart: $0) }
        case .configure(let configuration): configure(configuration, at: time)
        case .compact(let end, let milliseconds):
            compact(before: end, tombstonesFor: milliseconds, at: time).map { .compacted($0) }
        case .skip(let end): skip(to: end, epoch: epoch).map { .appended($0) }
        }
    }

    private mutating func configure(
        _ configuration: PartitionConfiguration,
        at time: GroupTime
    ) -> Result<PartitionResponse, PartitionRefusal> {
        advance(to: time)
        self.configuration.producerExpirationMilliseconds =
            configuration.producerExpirationMilliseconds
        if configuration.renameCount > self.configuration.renameCount {
            self.configuration.renameCount = configuration.renameCount
            self.configuration.renamedAt = configuration.renamedAt.map { _ in highWatermark }
            if configuration.renamedAt == nil { forgetSequences() }
        }
        return .success(.configured)
    }

    /// A rename below feature level 16.
    ///
    /// Producers with transactions keep their epochs and markers, which fence late requests.
    private mutating func forgetSequences() {
        producers.removeAll { $0.transactionStart == nil && $0.lastMarker == nil }
        for state in producers.sorted { producers.change(state.id) { $0.kept = [] } }
    }

    /// Advances the time and periodically expires idle producers (KIP-98).
    mutating func advance(to time: GroupTime) {
        self.time = max(self.time, time)
        guard self.time >= nextProducerSweep else { return }
        nextProducerSweep = self.time + StreamLimits.producerSweepMilliseconds
        forgetProducers(silentFor: configuration.producerExpirationMilliseconds)
    }

    mutating func forgetProducers(silentFor milliseconds: Int64) {
        let bound = time.number - milliseconds
        producers.removeAll { $0.lastUsed.number <= bound && $0.transactionStart == nil }
    }
}

/// The topic settings that affect how commands apply, and are therefore replicated.
public struct PartitionConfiguration: Sendable, Equatable {
    /// How long a producer may be silent before its sequence is forgotten.
    public var producerExpirationMilliseconds: Int64

    /// How often the topic was renamed; it only rises.
    public var renameCount: UInt64 = 0

    /// The high watermark when `renameCount` last rose, which needs feature level 16.
    ///
    /// A producer whose batches are all below it may start its sequence over.
    public var renamedAt: Offset?

    public init(
        producerExpirationMilliseconds: Int64 = StreamLimits.producerExpirationMillisecondsDefault
    ) {
        self.producerExpirationMilliseconds = producerExpirationMilliseconds
    }
}
