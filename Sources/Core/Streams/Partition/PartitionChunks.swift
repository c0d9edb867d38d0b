public import MartletModel

/// The first byte of a chunk of a partition's snapshot; the numbers are on disk, and no other
/// snapshot's chunks have them.
public enum PartitionChunkKind: UInt8, Sendable, CaseIterable {
    case header = 16
    case producers = 17
    case leaderEpochs = 18
    case abortedTransactions = 19
    case batches = 20

    /// Present only if the partition has been compacted.
    case compaction = 21

    /// Only for a partition that has used the object store.
    case remoteLog = 22
    case remoteSegments = 23

    /// One for each share group with progress in the partition.
    case shareGroup = 24

    /// Present once a leader has logged its clock, which needs feature level 16.
    case timeline = 25
}

/// Encodes a copy of a partition as snapshot chunks of about 1 MiB; batches are never split.
public struct PartitionChunks: Sendable {
    private let partition: Partition
    private var producers: ArraySlice<ProducerState>
    private var epochs: ArraySlice<LeaderEpochs.Start>
    private var aborted: ArraySlice<AbortedTransaction>
    private var remoteSegments: ArraySlice<RemoteSegment>
    private var shareGroups: ArraySlice<ByteSlice>
    private var place: BatchIndex
    private let start: Offset
    private var stage = PartitionChunkKind.header

    /// Starts a snapshot that omits batches ending before `start`.
    public init(_ partition: Partition, batchesFrom start: Offset = .zero) {
        shareGroups = partition.shareGroupIDs[...]
        self.partition = partition
        epochs = partition.epochs.starts[...]
        producers = partition.producers.sorted[...]
        aborted = partition.aborted.list[...]
        remoteSegments = partition.remote.segments[...]
        place = partition.log.place(of: start)
        self.start = max(start, partition.memoryStartOffset)
    }

    /// Returns the next chunk, or nil after the last.
    public mutating func next() -> ByteSlice? {
        var chunk = ByteWriter()
        chunk.byte(stage.rawValue)
        switch stage {
        case .header:
            stage = .remoteLog
            PartitionCodec.encode(header, into: &chunk)
            partition.imports.encode(into: &chunk)
        case .remoteLog:
            guard partition.remote.generation > 0 else { return next(.compaction) }
            stage = .remoteSegments
            partition.remote.encodeState(into: &chunk)
        case .remoteSegments:
            guard !remoteSegments.isEmpty else { return next(.compaction) }
            for segment in Self.take(from: &remoteSegments) { segment.encode(into: &chunk) }
        case .compaction:
            guard partition.compactions != CompactionHistory() else { return next(.producers) }
            stage = .producers
            PartitionCodec.encode(partition.compactions, into: &chunk)
        case .producers:
            guard !producers.isEmpty else { return next(.leaderEpochs) }
            for state in Self.take(from: &producers) { PartitionCodec.encode(state, into: &chunk) }
        case .leaderEpochs:
            guard !epochs.isEmpty else { return next(.abortedTransactions) }
            for start in Self.take(from: &epochs) { PartitionCodec.encode(start, into: &chunk) }
        case .abortedTransactions:
            guard !aborted.isEmpty else { return next(.shareGroup) }
            for one in Self.take(from: &aborted) { PartitionCodec.encode(one, into: &chunk) }
        case .shareGroup:
            guard let group = shareGroups.popFirst() else { return next(.timeline) }
            partition.share(of: group)?.encode(as: group, into: &chunk)
        case .timeline:
            guard let clock = partition.timeline.clock else { return next(.batches) }
            stage = .batches
            clock.write(to: &chunk)
            partition.timeline.spans.write(to: &chunk)
        case .batches:
            while chunk.count < StreamLimits.snapshotChunkBytesWanted,
                let batch = partition.log.batch(at: &place)
            {
                PartitionCodec.encode(batch, into: &chunk)
            }
            guard chunk.count > 1 else { return nil }
        }
        return chunk.slice
    }

    private mutating func next(_ stage: PartitionChunkKind) -> ByteSlice? {
        self.stage = stage
        return next()
    }

    private static func take<Item>(from items: inout ArraySlice<Item>) -> ArraySlice<Item> {
        let taken = items.prefix(StreamLimits.snapshotItemsPerChunk)
        items.removeFirst(taken.count)
        return taken
    }

    private var header: PartitionSnapshotHeader {
        var first = place
        // `start` is before the first batch if it is within a jump.
        let from = partition.log.batch(at: &first).map { min($0.baseOffset, start) }
        return PartitionSnapshotHeader(
            logStartOffset: partition.logStartOffset,
            highWatermark: partition.highWatermark,
            batchesFrom: from ?? partition.highWatermark,
            time: partition.time,
            nextProducerSweep: partition.nextProducerSweep,
            configuration: partition.configuration
        )
    }
}

struct PartitionSnapshotHeader: Sendable, Equatable {
    var logStartOffset: Offset
    var highWatermark: Offset

    /// Where the snapshot's batches begin; the high watermark if there is none.
    var batchesFrom: Offset
    var time: GroupTime
    var nextProducerSweep: GroupTime
    var configuration: PartitionConfiguration
}
