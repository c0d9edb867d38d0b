public import MartletModel

/// Rebuilds a partition from snapshot chunks.
public struct PartitionAssembler: Sendable {
    private var header: PartitionSnapshotHeader?
    private var partition = Partition()
    private var open: [OpenTransaction] = []

    /// The offset after the last batch received.
    private var end: Offset?

    public init() {}

    /// Adds the next chunk, or throws if it is malformed or inconsistent.
    public mutating func receive(_ chunk: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(chunk)
        let number = try reader.byte()
        guard let kind = PartitionChunkKind(rawValue: number) else {
            throw .malformed("unknown partition chunk kind \(number)")
        }
        guard let header else {
            guard kind == .header else { throw .malformed("a chunk before the header") }
            return try begin(&reader)
        }
        while !reader.isAtEnd {
            switch kind {
            case .header: throw .malformed("duplicate header")
            case .producers: try add(PartitionCodec.producer(from: &reader), header)
            case .leaderEpochs: try add(PartitionCodec.epochStart(from: &reader))
            case .abortedTransactions: try add(PartitionCodec.abortedTransaction(from: &reader))
            case .batches: try add(PartitionCodec.batch(from: &reader), header)
            case .compaction: try add(PartitionCodec.compactions(from: &reader), header)
            case .shareGroup: try partition.decodeShare(from: &reader)
            case .timeline:
                partition.timeline = try AppendTimeline(from: &reader, logEnd: header.highWatermark)
            case .remoteLog:
                try partition.remote.decodeState(from: &reader, logEnd: header.highWatermark)
            case .remoteSegments:
                try partition.remote.decodeSegment(from: &reader, logEnd: header.highWatermark)
            }
        }
    }

    /// Returns the partition, or throws if the snapshot is incomplete or inconsistent.
    public consuming func finished() throws(DecodeError) -> Partition {
        guard let header else { throw .malformed("a partition without a header") }
        guard header.batchesFrom == partition.memoryStartOffset,
            partition.log.isEmpty || end == header.highWatermark
        else { throw .malformed("a partition without its last batches") }
        guard partition.localStartOffset <= partition.uploadStartOffset else {
            throw .malformed("a partition without its remote segments")
        }
        for transaction in open.sorted(by: { $0.firstOffset < $1.firstOffset }) {
            guard partition.open.list.last?.firstOffset != transaction.firstOffset else {
                throw .malformed("two transactions with one offset")
            }
            partition.open.append(transaction)
        }
        return partition
    }

    private mutating func begin(_ reader: inout ByteReader) throws(DecodeError) {
        let header = try PartitionCodec.header(from: &reader)
        partition.imports = try PartitionImportState(&reader)
        guard reader.isAtEnd else { throw .malformed("trailing bytes after the header") }
        partition.configuration = header.configuration
        partition.logStartOffset = header.logStartOffset
        partition.highWatermark = header.highWatermark
        partition.time = header.time
        partition.nextProducerSweep = header.nextProducerSweep
        self.header = header
    }

    private mutating func add(
        _ state: ProducerState,
        _ header: PartitionSnapshotHeader
    ) throws(DecodeError) {
        if let start = state.transactionStart {
            guard start < header.highWatermark else {
                throw .malformed("transaction after the log end")
            }
            open.append(OpenTransaction(firstOffset: start, producerID: state.id))
        }
        guard partition.producers.count < StreamLimits.producersMax else {
            throw .tooLarge("more than \(StreamLimits.producersMax) producers")
        }
        guard partition.producers.insert(state) else {
            throw .malformed("duplicate producer \(state.id)")
        }
    }

    private mutating func add(
        _ compactions: CompactionHistory,
        _ header: PartitionSnapshotHeader
    ) throws(DecodeError) {
        guard partition.compactions == CompactionHistory(),
            compactions.compaction.end <= header.highWatermark
        else { throw .malformed("compaction offset after the log end") }
        partition.compactions = compactions
    }

    private mutating func add(_ start: LeaderEpochs.Start) throws(DecodeError) {
        guard partition.epochs.starts.count < StreamLimits.leaderEpochsMax else {
            throw .tooLarge("more than \(StreamLimits.leaderEpochsMax) leader epochs")
        }
        guard start.epoch > partition.epochs.latest,
            start.offset >= partition.epochs.starts.last?.offset ?? .zero
        else { throw .malformed("leader epochs out of order") }
        partition.epochs.note(start.epoch, at: start.offset)
    }

    private mutating func add(_ aborted: AbortedTransaction) throws(DecodeError) {
        // `transactionsAbortedMax` does not bound the list, which drops deleted and compacted entries late.
        if let last = partition.aborted.list.last, aborted.lastOffset <= last.lastOffset {
            throw .malformed("aborted transactions out of order")
        }
        partition.aborted.append(aborted)
    }

    private mutating func add(
        _ batch: StoredBatch,
        _ header: PartitionSnapshotHeader
    ) throws(DecodeError) {
        guard batch.baseOffset >= end ?? header.batchesFrom else {
            throw .malformed("batches out of order")
        }
        guard batch.lastOffset < header.highWatermark else {
            throw .malformed("batch after the log end")
        }
        // Only the end of a jump stands for the offsets before it.
        let start = end ?? header.batchesFrom
        let endsJump = start < batch.baseOffset && batch.header?.isGap == true
        partition.log.append(batch, from: endsJump ? start : batch.baseOffset)
        end = batch.lastOffset.next
    }
}
